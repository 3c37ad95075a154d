package fleettest_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/internal/syntax/agekey"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/test/support/testcert"
	"github.com/guardyn-edge/guardyn/test/support/wat"
)

// This file checks that a file means the same as the commands that it stands for.

// startTwins starts two empty fleets that can use the same uploaded keys, and serve the files in root.
func startTwins(t *testing.T, root string) (first, second fleet) {
	identity, err := agekey.Generate()
	if err != nil {
		t.Fatal(err)
	}
	identities, err := edgehost.ParseIdentities(identity.String())
	if err != nil {
		t.Fatal(err)
	}
	control := rig.WithControl(func(c *controlhost.ControlConfig) { c.SecretRecipient = identity.Recipient().String() })
	nodes := rig.WithNodes(func(c *edgehost.EdgeConfig) {
		c.HTTPSAddr, c.SecretIdentities = ":443", identities
		c.AllowedFiles = []string{root}
	})
	first, second = startFleet(t, 1, control, nodes), startFleet(t, 1, control, nodes)
	elapse(5 * time.Second)
	return first, second
}

// certificateFlags returns the flags that upload a new certificate for a name.
func (f fleet) certificateFlags(name string) string {
	cert, key := testcert.New(testcert.Server(name), nil).Write(f.t.TempDir(), "upload")
	return "--cert " + cert + " --key " + key
}

// liveContent returns the records and objects of the zone by title. It does not use the code of an export.
func (f fleet) liveContent() map[string]string {
	f.t.Helper()
	f.wantNoDraft()
	page, err := f.API.ZoneContents(f.t.Context(), rig.Zone, client.PageOptions{})
	f.Must(page, err)
	content := map[string]string{}
	for _, r := range page.Items[0].Records {
		content[fmt.Sprintln("record", r.Name, r.Type, r.Content)] = fmt.Sprint(r)
	}
	for _, o := range page.Items[0].Objects {
		content[o.Kind+" "+o.Name] = string(o.Value)
	}
	return content
}

func (f fleet) wantContent(want map[string]string) {
	f.t.Helper()
	got := f.liveContent()
	all := maps.Clone(want)
	maps.Copy(all, got)
	for _, title := range slices.Sorted(maps.Keys(all)) {
		if got[title] != want[title] {
			f.t.Errorf("%s\n got %s\nwant %s", title, got[title], want[title])
		}
	}
}

func (f fleet) wantTLSHosts(want ...string) {
	f.t.Helper()
	var got []string
	for title := range f.liveContent() {
		if host, ok := strings.CutPrefix(title, "tls_host "); ok {
			got = append(got, strings.TrimSuffix(host, ".example.com"))
		}
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		f.t.Errorf("the TLS hosts are %q, want %q", got, want)
	}
}

// everyKindOfCommand builds a zone. Words that begin with $ stand for files and flags.
const everyKindOfCommand = `
site add early.example.com --origin 127.0.0.1:9001 --redirect-from before.example.com
tls add example.com * $WILDCARD
site set early.example.com --redirect-from after.example.com
site add example.com --origin 127.0.0.1:9002 --redirect-from www.example.com --redirect-from a.b.example.com
site add covered.example.com --origin localhost:9003 --redirect-from too.example.com --redirect-from c.d.example.com
site add own.example.com --origin 127.0.0.1:9004 --https-only=false
tls add example.com own $OWN
site add ordered.example.com --origin 127.0.0.1:9005
tls add example.com ordered --managed --challenge dns-01
site add deep.er.example.com --origin 127.0.0.2:9006 --cache --stream
site add *.apps.example.com --origin 127.0.0.1:9007
site add one.apps.example.com --origin 127.0.0.1:9008
site add plain.example.com --no-tls --origin h2c://127.0.0.1:9009 --origin 127.0.0.1:9010
site add full.example.com --origin https://127.0.0.1:9011 --origin-ca $CA --origin-timeout 2m --rewrite-redirects --body-limit 1MiB
site set full.example.com --request-header X-In:1 --response-header X-Out:2 --cors https://app.example.net
site set full.example.com --read-timeout 2m --write-timeout 3m --error-page 502=$PAGE --htpasswd $USERS --realm staff --keep-authorization
site set full.example.com --maintenance-exempt 192.0.2.0/24 --maintenance-retry-after 10m
site set full.example.com --path /api --origin 127.0.0.1:9012 --strip --stream --body-limit 2MiB --public
site set full.example.com --path /admin --forward-auth http://127.0.0.1:9013/verify --copy-header Remote-User --sign-in https://id.example.net/?rd={url}
site set full.example.com --path /old --redirect /new
site set full.example.com --path /robots.txt --respond none --status 200 --content-type text/plain
site set full.example.com --port 2222 --origin tcp://127.0.0.1:9014 --allow-from 192.0.2.0/24 --terminate-tls --proxy-protocol v2
site add files.example.com --files $ROOT/site --clean-urls --fallback /index.html --ssi --file-links $ROOT/shared
site set files.example.com --path /dist --files $ROOT/shared --listing --strip
site add php.example.com --php 127.0.0.1:9015 --php-root $ROOT/php --php-static /assets --php-scripts /admin
site add moved.example.com --redirect https://example.net
site add parts.example.com --path /api --origin 127.0.0.1:9016
site add paused.example.com --origin 127.0.0.1:9017
record add example.com adopted A 192.0.2.1 --proxied
site add adopted.example.com --origin 127.0.0.1:9018 --replace
record add example.com alias CNAME covered.example.com. --proxied
record add example.com mail A 192.0.2.25 --ttl 3600
record add example.com mail AAAA 2001:db8::25 --ttl 0
record add example.com *.wild TXT true
record add example.com flat ALIAS mail.example.com.
zone import example.com $RECORDS
pool set example.com web ../../examples/pool.yaml
pool tls example.com web --ca $CA
balancer set example.com sticky $STICKY
record add example.com sticky A 192.0.2.1 --proxied
pool set example.com addresses $ADDRESSES
balancer set example.com steered $STEERED
list set example.com office ../../examples/office.yaml
rules set example.com custom ../../examples/custom.yaml
rules set example.com redirect ../../examples/redirect.yaml
rules set example.com ratelimit ../../examples/ratelimit.yaml
rules set example.com transform_request ../../examples/transform-request.yaml
rules set example.com transform_response ../../examples/transform-response.yaml
rules set example.com origin $DISABLED
cache set example.com ../../examples/cache.yaml
function add example.com hello $MODULE --timeout 20ms --memory 2MiB --env GREETING=hi
settings set example.com compression=off http3=on hsts=1h tls_min_version=1.3 soa.refresh=7200 trusted_proxies=192.0.2.0/24 log_sampling=50%
check add example.com mail mail.example.com A 192.0.2.25
`

func TestExportRebuildsAZoneOnANewServer(t *testing.T) {
	simulate(t, func(t *testing.T) {
		root := t.TempDir()
		f, twin := startTwins(t, root)
		for _, name := range []string{"site/index.html", "shared/a.txt", "php/index.php", "php/assets/a.css", "php/admin/index.php"} {
			f.Must(nil, os.MkdirAll(filepath.Dir(filepath.Join(root, name)), 0o755))
			f.Must(nil, os.WriteFile(filepath.Join(root, name), []byte("text"), 0o644))
		}
		module, err := wat.Answer("hello", 0)
		f.Must(module, err)
		ca, _ := testcert.SelfSigned("127.0.0.1").Write(t.TempDir(), "origin")
		inputs := strings.NewReplacer(
			"$ROOT", root,
			"$WILDCARD", f.certificateFlags("*.example.com"),
			"$OWN", f.certificateFlags("own.example.com"),
			"$CA", ca,
			"$PAGE", f.saveFile("502.html", "<p>down</p>\n"),
			"$USERS", f.saveFile("users", "alice:$2y$04$abcdefghijklmnopqrstuuABCDEFGHIJKLMNOPQRSTUVWXYZ01234\n"),
			"$MODULE", f.saveFile("hello.wasm", string(module)),
			"$STICKY", f.fileWith("{pools: [web], sticky: {ttl: 2h}}"),
			"$ADDRESSES", f.fileWith("origins: [{name: a, address: '192.0.2.7:80'}, {name: b, address: '192.0.2.8:80', enabled: false}]"),
			"$STEERED", f.fileWith("{pools: [addresses], dns_only: true, dns_ttl: 20}"),
			"$DISABLED", f.fileWith("rules: [{description: later, expression: 'true', action: route, parameters: {pool: web}, enabled: false}]"),
			"$RECORDS", f.saveFile("records.zone", `$TTL 600
@ MX 10 mail
@ TXT "v=spf1 mx -all" "a \"second\" string\255"
@ CAA 0 issue "letsencrypt.org"
_sip._tcp SRV 0 5 5060 mail
svc HTTPS 1 . alpn=h2 port=8443
child NS ns.example.net.
odd TYPE65280 \# 2 abcd
`),
		)
		for command := range strings.Lines(strings.TrimSpace(everyKindOfCommand)) {
			f.intends(inputs.Replace(strings.TrimSpace(command)))
		}
		f.intends("apply --safe")
		want := f.liveContent()
		f.intends("site set paused.example.com --maintenance --now")

		dir := t.TempDir()
		f.succeeds("export -o " + dir)
		f.succeeds("sync --now --dry-run --detailed-exitcode -f " + dir)
		twin.intends("sync --now -f " + dir)
		twin.wantContent(want)
		twin.succeeds("sync --now --dry-run --detailed-exitcode -f " + dir)
	})
}

func TestSitesOfAFileUseItsWildcardAsCommandsDo(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f, twin := startTwins(t, t.TempDir())
		upload := "tls add example.com * --now " + f.certificateFlags("*.example.com")
		for _, server := range []fleet{f, twin} {
			server.succeeds("zone create example.com")
			server.intends("apply --safe")
			server.intends(upload)
		}
		f.intends("site add app.example.com --origin 127.0.0.1:9001 --redirect-from old.example.com --redirect-from example.com")
		f.intends("site add a.b.example.com --origin 127.0.0.1:9002 --redirect-from b.example.com")
		f.intends("apply --safe")

		file := f.fileWith(`zone: example.com
ignore_certificates: ["*"]
sites:
  app: {origins: "127.0.0.1:9001", redirect_from: [old, "@"]}
  a.b.example.com: {origins: "127.0.0.1:9002", redirect_from: b}
`)
		f.succeeds("sync --now --dry-run --detailed-exitcode -f " + file)
		twin.intends("sync --now -f " + file)
		twin.wantTLSHosts("*", "a.b", "example.com")
		twin.succeeds("sync --now --dry-run --detailed-exitcode -f " + file)
		twin.wantHTTPSOnly(map[string]bool{"app": true})
	})
}

func TestWildcardInAFileTakesNoCertificateAway(t *testing.T) {
	for _, flags := range []string{"", " --now"} {
		t.Run("flags"+flags, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startFleetWithHTTPS(t)
				sync := func(text string) {
					f.intends("sync -f " + f.fileWith("zone: example.com\n"+text) + flags)
					if flags == "" {
						f.intends("apply --safe")
					}
				}
				const wildcard = "tls_hosts: {'*': {managed: true}}\n"
				const old = "sites:\n  old: {origins: '127.0.0.1:9001', redirect_from: former}\n"
				const added = "  new: 127.0.0.1:9002\n  own: {origins: '127.0.0.1:9003', tls: managed}\n"
				sync(old)
				sync(wildcard + old + added)
				f.wantTLSHosts("*", "former", "old", "own")

				sync(old + added)
				f.wantTLSHosts("former", "new", "old", "own")
			})
		})
	}
}

func TestNewZoneOfAFileHasTheCeilingsOfItsWorkspace(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 1)
		file := func(sites int) string {
			text := "zone: example.com\nsites:\n"
			for i := range sites {
				text += fmt.Sprintf("  app%d: {origins: '127.0.0.1:9001', tls: none, buffer: false, body_limit: 150MiB}\n", i)
			}
			return f.fileWith(text)
		}
		f.succeeds("workspace plan set large pools=60 request_body=200MiB")
		f.succeeds("workspace set Acme --plan large")
		f.isRefused("sync --now --dry-run -f "+file(61), "60 pools")
		f.matches("site add www.example.org --origin 127.0.0.1:9001 --no-tls --body-limit 150MiB --dry-run --now", "!request_body")
		f.matches("sync --now -f "+file(60), "!request_body")
	})
}
