package compat

import (
	"crypto/tls"
	"crypto/x509"
	"database/sql"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/test/support/testacme"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// The fixture's contexts name this directory and address in place of the real ones.
const (
	contextsFile = "config/guardyn/contexts.json"
	fixtureDir   = "/fixture"
	fixtureAPI   = "api.invalid"
)

// savedAddress is the node's public address. A fixture has it only in its saved settings.
const savedAddress = "192.0.2.77"

// standalone is a server with its data in the directory data, and the CLI of the same user.
type standalone struct {
	gdn
	api, dns, http, https, admin string
}

func newStandalone(g gdn) standalone {
	return standalone{
		gdn: g.with("HOME="+g.dir, "XDG_CONFIG_HOME="+filepath.Join(g.dir, "config")),
		api: freeAddr(g.t), dns: freeAddr(g.t), http: freeAddr(g.t), https: freeAddr(g.t), admin: freeAddr(g.t),
	}
}

func (s standalone) startCA(lifetime time.Duration) *testacme.CA {
	return testacme.Start(s.t, testacme.Options{HTTPPort: int(netip.MustParseAddrPort(s.http).Port()), Lifetime: lifetime})
}

// start runs the server. If ca is nil, it orders no certificates.
func (s standalone) start(ca *testacme.CA) (stop func()) {
	g, args := s.gdn, "standalone --data data --allow-origins 127.0.0.1 --operator ops@example.com"+
		" --api "+s.api+" --dns "+s.dns+" --http "+s.http+" --https "+s.https+" --admin "+s.admin
	g = g.with("GUARDYN_ALIAS_RESOLVERS=127.0.0.1:1") // lookups must stay on this machine
	if ca != nil {
		g, args = g.with(ca.Environ()...), args+" --acme-email ops@example.com"
	}
	stop = g.start(args, "http://"+s.admin+"/healthz")
	testwait.Eventually(s.t, "the server to be ready", func() error {
		_, err := s.try("zone list")
		return err
	})
	return stop
}

// awaitCertificate waits until the server presents a certificate from roots, and returns its chain.
func (s standalone) awaitCertificate(roots *x509.CertPool) (chain []*x509.Certificate) {
	testwait.Eventually(s.t, "the site", func() error {
		conn, err := tls.Dial("tcp", s.https, &tls.Config{ServerName: "www.example.com", RootCAs: roots})
		if err != nil {
			return err
		}
		chain = conn.ConnectionState().VerifiedChains[0]
		return conn.Close()
	})
	return chain
}

func (s standalone) certificateIs(state string) error {
	out, err := s.try("tls status --json")
	if err != nil {
		return err
	}
	return contains("tls status", decode[any](s.t, out), []any{object{"state": state}})
}

// TestReleasedStandalone opens a data directory with a managed certificate, and the CLI's contexts.
func TestReleasedStandalone(t *testing.T) {
	each(t, since(secondRelease), func(t *testing.T, r release) {
		checkStandalone(r.unpack(t, "standalone"), r)
	})
}

func TestReleasedStandaloneArchive(t *testing.T) {
	each(t, since(thirdRelease), func(t *testing.T, r release) {
		g := r.unpack(t, "standalone")
		check(t, os.RemoveAll(filepath.Join(g.dir, "data")))
		g.run("restore archive.tar.gz --data data")
		checkStandalone(g, r)
	})
}

// automaticArchive returns the path of the only archive that the server has made of itself.
func (g gdn) automaticArchive() string {
	archives, err := fs.Glob(os.DirFS(g.dir), "data/backups/*.tar.gz")
	check(g.t, err)
	if len(archives) != 1 {
		g.t.Fatalf("want one automatic archive, got %v", archives)
	}
	return archives[0]
}

func TestReleasedAutomaticArchiveRestores(t *testing.T) {
	each(t, since(sixthRelease), func(t *testing.T, r release) {
		g := r.unpack(t, "migrated")
		writeFile(t, g.dir, "archive.tar.gz", readFile(t, g.dir, g.automaticArchive()))
		check(t, os.RemoveAll(filepath.Join(g.dir, "data")))
		g.run("restore archive.tar.gz --data data")
		checkStandalone(g, r)
	})
}

// The undo must recognise the archive by the name that the release gave it.
func TestReleasedAutomaticArchiveUndoesItsMigration(t *testing.T) {
	each(t, since(sixthRelease), func(t *testing.T, r release) {
		g := r.unpack(t, "migrated")
		out := g.run("migrate --data data --undo --yes")
		if !strings.Contains(out, g.automaticArchive()) || !strings.Contains(out, "restored schema 45;") {
			t.Errorf("the undo does not return to the fifth release's database:\n%s", out)
		}
		g.run("migrate --data data")
		checkStandalone(g, r)
	})
}

func TestBackupLeavesAReleasedSchemaUnchanged(t *testing.T) {
	each(t, since(secondRelease), func(t *testing.T, r release) {
		g := r.unpack(t, "standalone")
		g.run("backup --data data new.tar.gz")
		_, err := tool(g.dir, "tar", "-xf", "new.tar.gz", "guardyn.db")
		check(t, err)
		want := schemaOf(filepath.Join(r.unpack(t, "standalone").dir, "data"))
		if copied, left := schemaOf(g.dir), schemaOf(filepath.Join(g.dir, "data")); want == 0 || copied != want || left != want {
			t.Errorf("of schema %d, the backup has %d and has left %d", want, copied, left)
		}
	})
}

// schemaOf returns the schema of the database in a data directory, or 0 while that is locked.
func schemaOf(data string) (schema int) {
	if db, err := sql.Open("sqlite", filepath.Join(data, "guardyn.db")); err == nil {
		_ = db.QueryRow(`SELECT max(version_id) FROM schema_version`).Scan(&schema)
		_ = db.Close()
	}
	return schema
}

func checkStandalone(g gdn, r release) {
	t, s := g.t, newStandalone(g.with(noNodeListener))
	check(t, filepath.WalkDir(s.dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return os.Chmod(path, map[bool]fs.FileMode{true: 0o700, false: 0o600}[d.IsDir()])
	}))
	writeFile(t, s.dir, contextsFile, strings.NewReplacer(fixtureDir, s.dir, fixtureAPI, s.api).Replace(readFile(t, s.dir, contextsFile)))
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(readFile(t, s.dir, "root.pem")))

	// Without a CA, the certificate can only come from the stored data.
	stop := s.start(nil)
	s.awaitCertificate(roots)
	if r != secondRelease { // which saved no settings
		node{dns: s.dns}.expectDNS(t, "www.example.com", dns.TypeA, savedAddress)
	}
	contexts := decode[struct{ Contexts object }](t, readFile(t, s.dir, contextsFile)).Contexts
	if len(contexts) != 2 {
		t.Fatalf("contexts = %v, want the two released ones", contexts)
	}
	for name := range contexts {
		check(t, contains("plan", decode[any](t, s.run("plan --json --context "+name)), object{"changes": 0.0}))
	}
	stop()

	// A node without state gets the certificate from the database.
	check(t, os.RemoveAll(filepath.Join(s.dir, "data", "node")))
	stop = s.start(nil)
	s.awaitCertificate(roots)
	stop()

	ca := s.startCA(0)
	s.start(ca)
	s.run("tls renew example.com www")
	s.awaitCertificate(ca.Roots)
	testwait.Eventually(t, "the certificate", func() error { return s.certificateIs("valid") })
}
