package document_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/bridge/document"
)

const inCluster = "bridge: {deployment_mode: clustered}\n"

// withSource returns a document whose one route has these further fields on its source session and in from.
func withSource(header, session, from string) []byte {
	return fmt.Appendf(nil, `%ssessions: [{id: a, kind: mqtt, url: "mqtt://a", %s}, {id: b, kind: nats, url: "nats://b"}]
routes: [{id: r, from: {session: a, topic: in, %s}, to: {session: b, topic: out}}]`, header, session, from)
}

func TestSessionsAreDurableByDefault(t *testing.T) {
	for fields, want := range map[string]time.Duration{
		"":                   24 * time.Hour,
		"clean_start: false": 24 * time.Hour,
		"session_expiry: 1h": time.Hour,
		`protocol: "3.1.1"`:  document.NeverExpires,
		"clean_start: true":  0,
		"session_expiry: 0s": 0,
	} {
		d, err := document.Parse(withSource("", fields, ""))
		if err != nil {
			t.Errorf("%q: %v", fields, err)
			continue
		}
		if s := d.Sessions[0]; s.SessionExpiry != want || s.Durable() != (want > 0) || len(d.Warnings()) > 0 {
			t.Errorf("%q gives %+v with the warnings %v", fields, s, d.Warnings())
		}
	}
}

func TestSharedSourceHasNoDefault(t *testing.T) {
	for header, advice := range map[string]string{inCluster: "set exclusive: true", "": "set clean_start"} {
		omitted := withSource(header, "", "share: g")
		if _, err := document.Parse(omitted); err == nil || !strings.Contains(err.Error(), advice) {
			t.Errorf("a new document gives %v", err)
		}
		stated, err := document.Parse(withSource(header, "clean_start: true", "share: g"))
		if err != nil {
			t.Fatal(err)
		}
		stored, problems, err := document.ParseStored(omitted, document.Process{MemberID: "m"})
		if err != nil || len(problems) > 0 || !document.Same(stored, stated) || len(stored.Warnings()) != 1 {
			t.Errorf("a stored document gives %+v, %v and %v", stored, problems, err)
		}
	}
	if _, err := document.Parse(withSource(inCluster, "", "")); err == nil || !strings.Contains(err.Error(), "message: set exclusive: true") {
		t.Errorf("a source that is neither shared nor exclusive gives %v", err)
	}
}

func TestExclusiveSessionWithAClientIDForEachMemberStaysClean(t *testing.T) {
	d, err := document.Parse(withSource(inCluster, `exclusive: true, client_id: "a-{member}"`, ""))
	if err != nil || d.Sessions[0].Durable() || len(d.Warnings()) != 1 {
		t.Errorf("got %+v and %v", d, err)
	}
}
