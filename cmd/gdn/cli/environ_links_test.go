package cli_test

import (
	"io"
	"testing"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli"
)

func TestKubernetesServiceLinks(t *testing.T) {
	run := func(environ ...string) int {
		return cli.Run(t.Context(), []string{"keys", "generate"}, cli.Env{Stdout: io.Discard, Stderr: io.Discard, Environ: environ})
	}
	var links []string
	for _, service := range []string{"GUARDYN_", "GUARDYN_EDGE_2_"} {
		for _, link := range []string{
			"SERVICE_HOST=10.0.0.1", "SERVICE_PORT=53", "SERVICE_PORT_DNS_TCP=53", "PORT=udp://10.0.0.1:53",
			"PORT_53_UDP=udp://10.0.0.1:53", "PORT_53_TCP_PROTO=tcp", "PORT_53_TCP_PORT=53", "PORT_9_SCTP_ADDR=10.0.0.1",
		} {
			links = append(links, service+link)
		}
	}
	if code := run(links...); code != 0 {
		t.Errorf("exit code %d with service links", code)
	}
	for _, typo := range []string{"GUARDYN_HTTP_PORT=80", "GUARDYN_LISTN=:80", "GUARDYN_SERVICE_HOSTS=a"} {
		if run(append(links, typo)...) == 0 {
			t.Errorf("%s was accepted", typo)
		}
	}
}
