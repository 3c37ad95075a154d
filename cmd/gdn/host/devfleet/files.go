package devfleet

import (
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/sys/durable"
)

// Files that are valid for one run of gdn dev. dev.env is written last, so scripts that wait for it
// also find pool.yaml.
const (
	devEnvFile  = "dev.env"
	devPoolFile = "pool.yaml"
)

// Variables that gdn dev exports for scripts. gdn itself does not read them.
const (
	EnvOrigin  = "GUARDYN_DEMO_ORIGIN"
	EnvOrigin2 = "GUARDYN_DEMO_ORIGIN2"
	EnvCA      = "GUARDYN_DEMO_CA"
)

// WriteRunFiles writes dev.env and pool.yaml.
func (fl *Fleet) WriteRunFiles(dir *durable.Dir) error {
	environ, err := fl.environ(dir)
	if err != nil {
		return err
	}
	if err := dir.Write(devPoolFile, fl.pool()); err != nil {
		return err
	}
	return dir.Write(devEnvFile, environ)
}

// RemoveRunFiles removes the files that WriteRunFiles wrote.
func RemoveRunFiles(dir *durable.Dir) error {
	return errors.Join(dir.Remove(devEnvFile), dir.Remove(devPoolFile))
}

// pool returns a YAML pool of the demo origins, with frequent health checks for interactive use.
func (fl *Fleet) pool() []byte {
	text := []byte("# Demo origins for this run of gdn dev. Edit as needed, then run: gdn pool set ZONE NAME FILE\norigins:\n")
	for _, o := range fl.origins {
		text = fmt.Appendf(text, "  - {name: demo%d, address: %q}\n", o.number, o.Addr())
	}
	return append(text, "health: {path: /healthz, interval: 1s, unhealthy_threshold: 2, healthy_threshold: 1}\n"...)
}

// shellSafe matches values that need no quoting in a shell assignment.
var shellSafe = regexp.MustCompile(`^[A-Za-z0-9_.:/\[\]-]+$`)

// shellWord quotes text for the shell if necessary.
func shellWord(text string) string {
	if shellSafe.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

// environ returns the content of dev.env: variable assignments followed by one export line.
func (fl *Fleet) environ(dir *durable.Dir) ([]byte, error) {
	ca, err := filepath.Abs(filepath.Join(dir.Path(), devCAFile))
	if err != nil {
		return nil, err
	}
	values := [][2]string{
		{"GUARDYN_API_URL", "http://" + fl.control.Addr()},
		{"GUARDYN_TOKEN", fl.secrets.OperatorToken},
		{"GUARDYN_CONFIG_PUBLIC_KEYS", fl.key.Public().String()},
	}
	for i, n := range fl.nodes {
		prefix := fmt.Sprintf("GUARDYN_NODE%d_", i+1)
		values = append(values,
			[2]string{prefix + "DNS", n.DNSAddr()}, [2]string{prefix + "HTTP", n.HTTPAddr()},
			[2]string{prefix + "HTTPS", n.HTTPSAddr()}, [2]string{prefix + "ADMIN", n.AdminAddr()})
	}
	for i, name := range []string{EnvOrigin, EnvOrigin2} {
		values = append(values, [2]string{name, fl.origins[i].Addr()})
	}
	values = append(values, [2]string{EnvCA, ca})
	var text, names strings.Builder
	for _, kv := range values {
		fmt.Fprintf(&text, "%s=%s\n", kv[0], shellWord(kv[1]))
		names.WriteString(" " + kv[0])
	}
	return []byte(text.String() + "export" + names.String() + "\n"), nil
}

// Banner returns the startup message, with listen addresses and example commands.
func Banner(fl *Fleet, dir string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "control plane  http://%s\n", fl.control.Addr())
	for i, n := range fl.nodes {
		fmt.Fprintf(&b, "%s          dns %s  http %s  https %s  admin %s\n", devNodeName(i), n.DNSAddr(), n.HTTPAddr(), n.HTTPSAddr(), n.AdminAddr())
	}
	for _, o := range fl.origins {
		fmt.Fprintf(&b, "demo origin %d  http://%s\n", o.number, o.Addr())
	}
	file := func(name string) string { return shellWord(filepath.Join(dir, name)) }
	fmt.Fprintf(&b, `
Ready. In another terminal:

  . %s
  gdn zone create example.com
  gdn record add example.com www A 192.0.2.10 --proxied
  gdn pool set example.com default %s
  gdn plan
  gdn apply --safe -m "first zone"
  dig @%s +short www.example.com A
  curl -H "Host: www.example.com" http://%s/

gdn console prints a link that signs in to the web console.
gdn dev --help lists the other demo origin paths. Ctrl-C stops everything.
`, file(devEnvFile), file(devPoolFile), digServer(fl.nodes[0].DNSAddr()), fl.nodes[0].HTTPAddr())
	return b.String()
}

// digServer formats host:port as dig arguments.
func digServer(address string) string {
	ap, err := netip.ParseAddrPort(address)
	if err != nil {
		return address
	}
	return fmt.Sprintf("%s -p %d", ap.Addr(), ap.Port())
}
