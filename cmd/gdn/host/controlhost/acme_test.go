package controlhost_test

import (
	"testing"

	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
)

func TestACMEConfig(t *testing.T) {
	const directory = "https://127.0.0.1/dir"
	for c, valid := range map[controlhost.ACMEConfig]bool{
		{}:                         true,
		{Email: "ops@example.com"}: true,
		{Directory: directory, EABKeyID: "id", EABKey: "ab+/cA=="}: true,
		{Directory: directory, Resolvers: "127.0.0.1, [::1]:5353"}: true,
		{Directory: directory, Resolvers: "localhost"}:             false,
		{Profile: "short"}:                             false,
		{Email: "Ops <ops@example.com>"}:               false,
		{Directory: "http://127.0.0.1/dir"}:            false,
		{Directory: directory, EABKeyID: "id"}:         false,
		{Directory: directory, AccountSecret: "short"}: false,
	} {
		got, err := c.WithDefaults("recipient")
		if (err == nil) != valid || (got.Directory != "") != c.Enabled() {
			t.Errorf("%+v: got %+v, %v", c, got, err)
		}
		if _, err := c.WithDefaults(""); c.Enabled() && err == nil {
			t.Errorf("%+v was accepted without a recipient", c)
		}
	}
}

func TestExampleContactIsNotSentToLetsEncrypt(t *testing.T) {
	for c, want := range map[controlhost.ACMEConfig]bool{
		{Email: "ops@Example.com"}:                                     true,
		{Email: "ops@my.example.com"}:                                  false,
		{Email: "ops@example.com", Directory: "https://127.0.0.1/dir"}: false,
	} {
		if got, err := c.WithDefaults("recipient"); err != nil || got.HasExampleContact() != want {
			t.Errorf("%+v: want %t, error %v", c, want, err)
		}
	}
}
