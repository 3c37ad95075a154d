package fleettest_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

const providerExport = `$TTL 300
@ SOA master.provider.example. hostmaster 1 7200 3600 1209600 300
@ NS a.provider.example.
@ NS b.provider.example.
sub NS a.provider.example.
www A 192.0.2.1
`

func (f fleet) saveFile(name, text string) string {
	path := filepath.Join(f.t.TempDir(), name)
	f.Must(nil, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func (f fleet) wantNameServers(zone, want string) {
	f.t.Helper()
	e, err := f.API.ZoneEndpoints(f.t.Context(), zone)
	f.Must(e, err)
	if got := strings.Join(e.NameServers, " "); got != want {
		f.t.Errorf("%s has the name servers %q, want %q", zone, got, want)
	}
}

func (f fleet) wantImport(text string, args ...string) {
	f.t.Helper()
	out, notes := f.gdn(0, append([]string{"zone", "import"}, args...)...)
	if !strings.Contains(out+notes, text) {
		f.t.Errorf("the import does not say %q:\n%s%s", text, out, notes)
	}
}

func TestNewZonesGetThePlatformsNameServers(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := fleet{t: t, Fleet: rig.NewFleet(t, 1, rig.WithControl(func(c *controlhost.ControlConfig) {
			c.NameServers = []string{"NS.Default.example."}
		}))}
		f.gdn(0, "zone", "create", "early.com")
		f.rejects([]string{"zone", "create", "early.com"}, "already exists")
		f.rejects([]string{"cluster", "set", "name_servers=192.0.2.1", "soak=7s"}, "is not a host name")
		f.rejects([]string{"cluster", "set", "name_servers=a.x,b.x,c.x,d.x,e.x,f.x,g.x,h.x,i.x,j.x,k.x,l.x,m.x,n.x"}, "the limit is 13")
		f.prints([]string{"cluster", "set", "name_servers=ns2.example.net., ns1.example.net"}, "soak: 10s")
		f.prints([]string{"cluster", "set", "margin=2%"}, "name_servers: ns1.example.net,ns2.example.net")

		f.gdn(0, "site", "add", "www.site.com", "--origin", "http://192.0.2.1", "--no-tls")
		file := f.saveFile("synced.com.yaml", "zone: synced.com\n")
		f.gdn(0, "sync", "-f", file)
		export := f.saveFile("export.zone", providerExport)
		f.wantImport("replaced the file's name servers (a.provider.example, b.provider.example) with ns1.example.net, ns2.example.net",
			"imported.com", export, "--create", "--strict")
		f.wantImport("0 added, 0 updated, 0 removed", "imported.com", export, "--replace")
		f.prints([]string{"zone", "export", "imported.com"}, "SOA", "ns1.example.net. hostmaster", "a.provider.example")

		// Existing zones keep their name servers, also in a sync.
		f.prints([]string{"cluster", "set", "name_servers="}, "name_servers: ns.default.example")
		f.gdn(0, "sync", "-f", file, "--dry-run", "--detailed-exitcode")
		f.wantNameServers("early.com", "ns.default.example")
		for _, zone := range []string{"site.com", "synced.com", "imported.com"} {
			f.wantNameServers(zone, "ns1.example.net ns2.example.net")
		}

		f.gdn(0, "zone", "import", "early.com", f.saveFile("own.zone", "@ 300 NS ns.default.example.\n@ 300 NS secondary.example.\n"))
		f.wantNameServers("early.com", "ns.default.example secondary.example")
		f.Publish()
	})
}

func TestImportWarnsOfTheOldNameServers(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := fleet{t: t, Fleet: rig.NewFleet(t, 0)}
		f.wantImport("export.zone:3: warning: the NS records name a.provider.example, b.provider.example",
			rig.Zone, f.saveFile("export.zone", providerExport), "--create", "--strict")
		f.wantNameServers(rig.Zone, "a.provider.example b.provider.example")
	})
}
