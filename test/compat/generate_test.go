//go:build integration && fixtures

package compat

import (
	"archive/zip"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/test/support/testdynamo"
	"github.com/guardyn-edge/guardyn/test/support/testpasskey"
	"github.com/guardyn-edge/guardyn/test/support/testpg"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
	"github.com/guardyn-edge/guardyn/test/support/wat"
)

// TestGenerate rewrites the interface and the stored data of the last release. The fixtures of older
// releases never change.
func TestGenerate(t *testing.T) {
	fixtures := lastRelease.fixtures()
	check(t, os.MkdirAll(fixtures, 0o755))
	writeFile(t, fixtures, "bridge.yaml", readFile(t, "testdata/input", "bridge.yaml"))
	t.Run("interface", func(t *testing.T) {
		t.Parallel()
		generateInterface(newGDN(t, lastRelease.binary(t)), lastRelease)
	})
	for name, generate := range map[string]func(gdn){
		"openapi":         func(g gdn) { writeFile(g.t, g.dir, "openapi.json", g.openAPI()) },
		"standalone":      generateStandalone,
		"fleet-sqlite":    func(g gdn) { generateFleet(g, sqliteURL) },
		"bridge-sqlite":   func(g gdn) { generateBridge(g, "file:bridge.yaml", "sqlite:rollouts.db") },
		"queue-sqlite":    func(g gdn) { generateQueue(g, sqliteURL) },
		"stages-sqlite":   func(g gdn) { generateStages(g, "sqlite:stages.db") },
		"node-chunks":     generateChunkedNode,
		"node-traffic":    generateTraffic,
		"holds":           generateHolds,
		"renewal":         generateRenewal,
		"php":             generatePHP,
		"bake-warn":       func(g gdn) { generateSharedBake(g, "warn") },
		"bake-rollback":   func(g gdn) { generateSharedBake(g, "rollback") },
		"migrated":        generateMigrated,
		"pause":           generatePause,
		"terraform":       generateTerraform,
		"activity-sqlite": func(g gdn) { generateActivity(g, sqliteURL) },
		"activity-postgres": func(g gdn) {
			dumpPostgres(g, func(url string) { generateActivity(g, url) })
		},
		"queue-postgres": func(g gdn) {
			dumpPostgres(g, func(url string) { generateQueue(g, url) })
		},
		"stages-postgres": func(g gdn) {
			dumpPostgres(g, func(url string) { generateStages(g, url) })
		},
		"fleet-postgres": func(g gdn) {
			dumpPostgres(g, func(url string) { generateFleet(g, url) })
		},
		"bridge-postgres": func(g gdn) {
			dumpPostgres(g, func(url string) { generateBridge(g, url, url) })
		},
		"bridge-dynamodb": func(g gdn) {
			table := testdynamo.Name()
			generateBridge(g, dynamoURL(g.t, table), dynamoURL(g.t, table))
			writeFile(g.t, g.dir, "table.json", dynamo(g.t, "DescribeTable", object{"TableName": table}))
			writeFile(g.t, g.dir, "items.json", dynamo(g.t, "Scan", object{"TableName": table}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := newGDN(t, lastRelease.binary(t))
			generate(g)
			var data strings.Builder
			archive := zip.NewWriter(&data)
			check(t, archive.AddFS(os.DirFS(g.dir)))
			check(t, archive.Close())
			writeFile(t, fixtures, name+".zip", data.String())
		})
	}
}

func dumpPostgres(g gdn, fill func(url string)) {
	url := testpg.URL(g.t)
	fill(url)
	_, err := tool(g.dir, "pg_dump", "--no-owner", "--no-privileges", "-f", "dump.sql", url)
	check(g.t, err)
}

func generateInterface(g gdn, r release) {
	fixtures := r.fixtures()
	write := func(name string, lines []string) {
		slices.Sort(lines)
		writeFile(g.t, fixtures, name, strings.Join(slices.Compact(lines), "\n")+"\n")
	}
	write("commands.txt", listCommands(g, ""))
	// The error for an unknown variable lists the known ones.
	_, err := g.with("GUARDYN_unknown=1").try("keys generate")
	write("variables.txt", regexp.MustCompile(`GUARDYN_[A-Z]\w+`).FindAllString(fmt.Sprint(err), -1))
	source, err := r.source()
	check(g.t, err)
	var lines []string
	for _, names := range declarations(g.t, source) {
		lines = append(lines, strings.Join(names, " "))
	}
	write("declarations.txt", lines)
	writeFile(g.t, fixtures, "bridge-digest.txt", g.bridgeDigest(r))
	writeFile(g.t, fixtures, "outcomes.json", encode(g.t, g.outcomes())+"\n")
}

var (
	flagHelp    = regexp.MustCompile(`(?m)^  (?:(-\w), |    )(--[\w-]+)( \S)?`)
	commandHelp = regexp.MustCompile(`(?m)^  ([a-z][\w-]*) +[A-Z]`)
)

// listCommands returns a command and its subcommands, each with all its flags.
func listCommands(g gdn, command string) (lines []string) {
	_, usage, _ := strings.Cut(g.run(command+" --help"), "Usage:")
	line := "gdn" + command
	for _, m := range flagHelp.FindAllStringSubmatch(usage, -1) {
		for flag := range strings.FieldsSeq(m[1] + " " + m[2]) {
			if line += " " + flag; m[3] != "" {
				line += "=0"
			}
		}
	}
	for _, m := range commandHelp.FindAllStringSubmatch(usage, -1) {
		if m[1] != "gdn" {
			lines = append(lines, listCommands(g, command+" "+m[1])...)
		}
	}
	return append(lines, line)
}

// bootstrapFixture initializes a database, and saves its keys and token in the file env.
func (g gdn) bootstrapFixture(database string) gdn {
	env := g.bootstrap(database)
	writeFile(g.t, g.dir, "env", strings.Join(env, "\n"))
	return g.with(env...).at(freeAddr(g.t))
}

// keepNodeState checks the format of a stopped node's state, and removes what is not portable.
func (g gdn) keepNodeState(name string, format int) {
	state := readFile(g.t, g.dir, name+"/state.json")
	if !strings.Contains(state, fmt.Sprint(`"format":`, format)) {
		g.t.Fatalf("node state does not have format %d: %s", format, state)
	}
	// Compiled functions are specific to the processor, and a killed node leaves its socket.
	g.remove(name+"/functions", name+"/run")
}

func (g gdn) remove(names ...string) {
	for _, name := range names {
		check(g.t, os.RemoveAll(filepath.Join(g.dir, name)))
	}
}

// generateFleet publishes the input zone directly and on trial. The nodes do not allow loopback
// origins, so they never connect to the origins of that zone.
func generateFleet(g gdn, database string) {
	t := g.t
	g = g.bootstrapFixture(database)
	defer g.serve(database)()
	nodes := []node{g.addNode("format1", ""), g.addNode("format2", "--cohort")}

	setup := g
	setup.dir = t.TempDir()
	module, err := wat.Answer("hello", 200)
	check(t, err)
	writeFile(t, setup.dir, "hello.wasm", string(module))
	writeFile(t, setup.dir, "example.com.yaml", readFile(t, "testdata/input", "example.com.yaml"))
	writeFile(t, setup.dir, "password", "fixture")
	writeCertificate(t, setup.dir)
	for _, command := range []string{
		"sync -f .", "tls add example.com www --cert cert.pem --key key.pem",
		"pool tls example.com web --ca cert.pem --cert cert.pem --key key.pem",
		"function secret set example.com hello PASSWORD -f password",
		"node label format2 role=canary",
		"workspace create other", "origin-grant add /srv/fixture main", "user create viewer@example.com",
		"user grant viewer@example.com other viewer", "token create deploy --expires 876000h",
		applyDirect + " -m first", "purge example.com --tag news --wait",
		"record add example.com trial TXT confirmed", applyTrial + " -m second",
	} {
		setup.run(command)
	}
	generateTenants(g)
	generatePasskey(g)
	g.run("cluster set rollout=coordinated confirm_window=60s soak=1s deadline=2m margin=2% on_inconclusive=confirm")
	testwait.Eventually(t, "the nodes", func() error {
		served := object{"version": 4.0, "generations_behind": 0.0}
		return contains("nodes", decode[any](t, g.run("node list --json")), []any{served, served})
	})
	for i, n := range nodes {
		n.expectDNS(t, "trial.example.com", dns.TypeTXT, `"confirmed"`)
		n.stop()
		g.keepNodeState(fmt.Sprint("format", i+1), i+1)
	}
	outputs := object{}
	for _, command := range []string{
		"plan", "history", "audit --all", "zone list", "zone show example.com",
		"record list example.com", "node list", "user list", "workspace list", "token list --all",
		"cluster show", "rollout history", "history --zone example.com", "diff 1 4", "member list",
		"purge list example.com", "function secret list example.com hello",
	} {
		outputs[command] = decode[any](t, g.run(command+" --json"))
	}
	delete(outputs["plan"].(object), "warnings") // derived, and free to change
	// These describe the running nodes, and not the stored data.
	deleteFields(outputs["zone list"], "health", "delegation")
	deleteFields(outputs["zone show example.com"], "health", "delegation")
	deleteFields(outputs["node list"], "last_seen")
	writeFile(t, g.dir, "outputs.json", encode(t, outputs))
	g.run("export -o zones")
	g.run("export example.com --version 1 -o zones1")
	g.with("GUARDYN_DATABASE_URL=" + database).run("backup backup")
}

// generateTenants publishes versions 3 and 4: a zone that another workspace delegates, edited with
// a scoped token. The versions share most of their chunks.
func generateTenants(g gdn) {
	token := func(args string) string {
		return decode[object](g.t, g.run("token create --json --workspace other "+args))["token"].(string)
	}
	g.run("user grant operator@example.com other admin")
	g.run("zone consent add child.example.com other")
	g.with("GUARDYN_TOKEN=" + token("tenant")).run("zone create child.example.com")
	scoped := token("pipeline --zone child.example.com --allow edit,publish")
	writeFile(g.t, g.dir, "scoped.token", scoped)
	for _, text := range []string{"first", "second"} {
		g.with("GUARDYN_TOKEN=" + scoped).run("record set child.example.com @ TXT " + text)
		g.run(applyDirect)
	}
}

// generatePasskey registers a passkey through a sign-in link, and uses it once.
func generatePasskey(g gdn) {
	link := decode[struct{ URL string }](g.t, g.run("user link --json "+passkeyOwner))
	_, path, _ := strings.Cut(link.URL, "/console")
	b := newBrowser(g)
	b.submit(path, "link", "")
	key := testpasskey.New()
	b.submit("/account", "passkey", key.Create(b.origin, b.passkeyOptions("/account")))
	key.Counter++
	if !g.signsIn(key) {
		g.t.Fatal("the new passkey does not sign in")
	}
	writeFile(g.t, g.dir, "passkey.json", encode(g.t, key))
}

// generateFileSites saves three sites, whose directories generateQueue leaves without a grant,
// grants to their workspace and grants to another.
func generateFileSites(g gdn) {
	for _, name := range []string{"open", "granted", "taken"} {
		dir := filepath.Join(g.dir, "www", name)
		check(g.t, os.MkdirAll(dir, 0o755))
		writeFile(g.t, dir, "index.html", name)
		g.run(fmt.Sprintf("site add %s.example.com --no-tls --files %s/%[1]s", name, fixtureFiles))
	}
}

// generateStandalone obtains a managed certificate, and saves a context of each kind, the
// settings and an archive.
func generateStandalone(g gdn) {
	t := g.t
	s := newStandalone(g)
	ca := s.startCA(200 * 365 * 24 * time.Hour)
	stop := s.start(ca)
	s.run("site add www.example.com --origin http://127.0.0.1:1")
	s.run("apply --wait")
	chain := s.awaitCertificate(ca.Roots)
	root := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: chain[len(chain)-1].Raw})
	writeFile(t, g.dir, "root.pem", string(root))
	testwait.Eventually(t, "the certificate", func() error { return s.certificateIs("valid") })

	writeFile(t, g.dir, "laptop.token", decode[object](t, s.run("token create laptop --json"))["token"].(string))
	s.run("login http://" + s.api + " --context remote --token-file laptop.token")
	stop()

	// The server saves its settings. Empty values remove those of the CA, which ends with this test.
	settings := []string{"GUARDYN_EDGE_ADDRESSES=" + savedAddress, "GUARDYN_ACME_EMAIL="}
	for _, variable := range ca.Environ() {
		name, _, _ := strings.Cut(variable, "=")
		settings = append(settings, name+"=")
	}
	s.gdn = s.with(settings...)
	stop = s.start(nil)
	s.run("backup --data data archive.tar.gz")
	stop()

	contexts := strings.NewReplacer(g.dir, fixtureDir, s.api, fixtureAPI).Replace(readFile(t, g.dir, contextsFile))
	writeFile(t, g.dir, contextsFile, contexts)
	g.remove("laptop.token", "data/run", "data/node/functions")
}

// generateRenewal publishes a file with two zones and an uploaded certificate as version 1, a record as
// version 2, and the certificate's renewal as version 3.
func generateRenewal(g gdn) {
	t := g.t
	g = g.bootstrapFixture(sqliteURL)
	defer g.serve(sqliteURL)()
	n := g.addNode("node", "")
	writeFile(t, g.dir, "zones.yaml", readFile(t, "testdata/input", "zones.yaml"))
	g.run("sync zones.yaml")
	const upload = "tls add example.com www --cert cert.pem --key key.pem"
	writeCertificateFor(t, g.dir, 100)
	g.run(upload)
	g.run(applyDirect)
	g.run("record set example.com @ TXT second")
	g.run(applyDirect)
	writeCertificateFor(t, g.dir, 200)
	g.run(upload + " --publish")
	n.stop()
	g.remove("node", "key.pem")
}

// generateMigrated migrates a standalone server of the fifth release, which leaves an automatic
// archive.
func generateMigrated(g gdn) {
	fifthRelease.extract(g.t, "standalone", g.dir)
	g.remove("archive.tar.gz")
	g.run("migrate --data data")
	g.automaticArchive()
}

// generateQueue signs a zone, gives it a TSIG key and publishes it in stages. It then freezes
// publishing, and leaves a change set, an apply and an unfolded dynamic update in the queue.
func generateQueue(g gdn, database string) {
	t := g.t
	g = g.bootstrapFixture(database).with(allowFiles)
	defer g.serve(database)()
	g.run("zone create example.com")
	generateFileSites(g)
	nodes := []node{g.addNode("a", "--cohort"), g.addNode("b", "--cohort")}
	g.run("zone create deleted.example")
	g.run("record add example.com @ NS ns.example.net.")
	g.run(applyDirect)
	g.run("zone delete deleted.example")
	g.run("record add example.com staged TXT " + marker)
	g.run(applyTrial + " --stages 1,100%")

	g.run("dnssec enable example.com")
	writeFile(t, g.dir, "dnskey", nodes[0].awaitDNSKEY(t).String())
	writeFile(t, g.dir, "tsig.json", g.run(addTSIGKey))
	key := decode[tsigKey](t, readFile(t, g.dir, "tsig.json"))
	nodes[0].expectUpdate(t, key, "published.dyn.example.com", dns.RcodeSuccess)
	for _, n := range nodes {
		n.expectDNS(t, "published.dyn.example.com", dns.TypeTXT, quotedMarker)
	}

	g.foldUpdates()

	for _, command := range []string{
		"workspace create other", "workspace admin-publish other on",
		"origin-grant add 10.1.0.0/16 other", "user create tenant@example.com",
		"origin-grant add " + fixtureFiles + "/granted main",
		"origin-grant add " + fixtureFiles + "/taken other --accept-disruption",
		"user grant tenant@example.com other admin", "change freeze -m upgrade",
		"record add example.com set TXT " + marker + " --publish",
		"record add example.com applied TXT " + marker,
	} {
		g.run(command)
	}
	// An apply stays in the queue after its command has timed out.
	_, timedOut := g.try("apply --zone example.com --wait --timeout 5s")
	// The update comes last, because an apply would fold it.
	nodes[0].expectUpdate(t, key, "waiting.dyn.example.com", dns.RcodeSuccess)
	if open := decode[[]any](t, g.run("change list --open --json")); len(open) != len(waitingNames) {
		t.Fatalf("open changes: %v; the apply ended with: %v", open, timedOut)
	}

	nodes[0].expectFileSites(t)
	nodes[0].stop()
	nodes[1].stop()
	g.keepNodeState("a", 3)
	g.keepNodeState("b", 3)
	outputs := object{}
	for _, command := range []string{
		"change list --open", "tsig list example.com", "record list example.com", "rollout history",
		"rollout status", "origin-grant list", "workspace admin-publish other", "zone claims",
		"site show granted.example.com",
	} {
		outputs[command] = decode[any](t, g.run(command+" --json"))
	}
	// These fields are prose or opaque, or depend on the clock or the running nodes.
	deleteFields(outputs["change list --open"], "created_at", "updated_at", "seen", "nodes", "absent", "reason")
	deleteFields(outputs["rollout status"], "seen", "detail", "summary")
	writeFile(t, g.dir, "outputs.json", encode(t, outputs))
	g.with("GUARDYN_DATABASE_URL=" + database).run("backup backup")
}

// deleteFields removes the named fields from a JSON value, at any depth.
func deleteFields(value any, names ...string) {
	switch value := value.(type) {
	case object:
		for _, name := range names {
			delete(value, name)
		}
		for _, field := range value {
			deleteFields(field, names...)
		}
	case []any:
		for _, item := range value {
			deleteFields(item, names...)
		}
	}
}

// generateChunkedNode kills a node that stores its snapshot in chunks. A clean stop would convert
// its state to an earlier format. The database is left out, because it would double the size.
func generateChunkedNode(g gdn) {
	g = g.bootstrapFixture(sqliteURL)
	stop := g.serve(sqliteURL)
	writeFile(g.t, g.dir, "zone", largeZone())
	g.run("zone import example.com zone --create")
	g.run(applyDirect)
	var pid int
	g.pid = &pid
	n := g.addNode("node", "")
	// A node reports a version only after it has stored it.
	testwait.Eventually(g.t, "the node", func() error {
		return contains("nodes", decode[any](g.t, g.run("node list --json")), []any{object{"version": 1.0}})
	})
	kill(g.t, pid)
	n.stop()
	stop()
	g.keepNodeState("node", 4)
	g.remove("zone", "control.db")
}

// generateStages uses the release's package sqlstore, because gdn itself stores stages elsewhere.
func generateStages(g gdn, database string) {
	source, err := lastRelease.source()
	check(g.t, err)
	writer := g.using(buildProgram(g.t, source, "testdata/input/stages"))
	writeFile(g.t, g.dir, "ref.json", writer.run(database))
}

// generateTerraform creates one resource of each type with the release's provider.
func generateTerraform(g gdn) {
	t := g.t
	g = g.bootstrapFixture(sqliteURL)
	defer g.serve(sqliteURL)()
	// An origin that the node cannot use would need consent.
	origin := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer origin.Close()
	g.writePHPApplication()
	defer g.serveScripts()()
	n := g.with(allowOrigins, allowFiles).addNode("node", "")
	module, err := wat.Answer("hello", 200)
	check(t, err)
	writeFile(t, g.dir, "hello.wasm", string(module))
	resources := readFile(t, "testdata/input", "main.tf")
	resources = strings.ReplaceAll(resources, "127.0.0.1:1", origin.Listener.Addr().String())
	writeFile(t, g.dir, "main.tf", resources)
	writeCertificate(t, g.dir)
	source, err := lastRelease.source()
	check(t, err)
	g.openTofu(source).run("apply -auto-approve")
	n.stop()
	// The lock file has the checksum of the released provider.
	g.remove("node", ".terraform.lock.hcl", "terraform.tfstate.backup")
}

func generateBridge(g gdn, source, store string) {
	writeFile(g.t, g.dir, "next.yaml", bridgeDocument(1))
	g, stop := g.startBridge(source, store, "--initial next.yaml")
	defer stop()
	g.rollBridge(2)
	status := decode[object](g.t, g.run("bridge status --json"))
	pick := func(from any, keys ...string) object {
		picked := object{}
		for _, key := range keys {
			picked[key] = from.(object)[key]
		}
		return picked
	}
	stored := pick(status, "version", "digest")
	stored["source"] = pick(status["source"], "state", "version", "digest")
	stored["rollout"] = pick(status["rollout"], "generation", "version", "state", "epoch", "confirmed")
	writeFile(g.t, g.dir, "status.json", encode(g.t, stored))
}

func kill(t testing.TB, pid int) {
	process, err := os.FindProcess(pid)
	check(t, err)
	check(t, process.Kill())
}

func (g gdn) bridgeDigest(r release) string {
	writeFile(g.t, g.dir, "full.yaml", readFile(g.t, r.fixtures(), "bridge.yaml"))
	return decode[object](g.t, g.run("bridge validate full.yaml --json"))["digest"].(string) + "\n"
}
