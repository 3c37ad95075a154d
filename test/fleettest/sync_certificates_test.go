package fleettest_test

import (
	"encoding/json/v2"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/certstate"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/test/support/testcert"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestSyncKeepsTheCertificatesOfAHook(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startUploadFleet(t)
		template := testcert.Server("www.example.com")
		template.NotBefore, template.NotAfter = time.Now().AddDate(0, 0, -90), time.Now().Add(2*time.Minute)
		inGit := certificateFiles{Pair: testcert.New(template, nil)}
		inGit.cert, inGit.key = inGit.Write(t.TempDir(), "www")
		f.succeeds(inGit.publish() + " --accept-disruption")

		r := repository{fleet: f.fleet, dir: t.TempDir()}
		export := func() string {
			f.gdn(exitGood, "export", "-o", r.dir)
			text, err := os.ReadFile(filepath.Join(r.dir, "example.com.yaml"))
			f.Must(text, err)
			return strings.TrimPrefix(string(text), "zone: example.com\n")
		}
		file := export()
		const ignore = `ignore_certificates: ["www.example.com"]`

		// Without the field, a sync keeps a renewal too.
		renewed := f.renew(50)
		r.write("example.com", strings.Replace(file, "- good", "- stale", 1))
		wantText(t, r.sync(exitGood, "--now"), "issued after that of the file")
		f.presents(renewed)

		merge := func(text string, want certificateFiles) {
			t.Helper()
			r.write("example.com", strings.Replace(file, "- good", "- "+text, 1)+ignore+"\n")
			wantText(t, r.sync(exitGood, "--now"), "keeps what it has")
			f.answers("v.example.com", dns.TypeTXT, text)
			f.presents(want)
		}
		merge("first", f.renew(60))
		last := f.renew(90)
		elapse(3 * time.Minute)
		f.execSQL(`DELETE FROM change`)
		r.write("example.com", file)
		r.sync(exitGood, "--now")
		f.presents(last)
		merge("second", last)

		if file = export(); !strings.Contains(file, "ignore_certificates") || strings.Contains(file, "tls_hosts") {
			t.Errorf("the export is:\n%s", file)
		}
		wantText(t, r.sync(exitGood, "--prune"), "No edits")

		// A replacement in git goes live, even if it expires sooner.
		template.NotBefore, template.NotAfter = time.Now().Add(-time.Hour), time.Now().AddDate(0, 0, 20)
		shorter := certificateFiles{Pair: testcert.New(template, nil)}
		shorter.cert, shorter.key = shorter.Write(t.TempDir(), "www")
		f.intends(shorter.save())
		withIgnore := file
		r.dir = t.TempDir()
		file = export()
		f.intends("discard example.com")
		f.intends("sync --now -f " + r.dir)
		f.presents(shorter)
		r.write("example.com", withIgnore)

		// A renewal that waits in the queue is no conflict.
		f.succeeds("change freeze")
		f.succeeds(f.issue(100, "www.example.com").publish() + " --wait=false")
		r.sync(exitGood, "--now")
	})
}

func TestSyncReplacesItsOwnCertificate(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startUploadFleet(t)
		issue := func(age time.Duration, days int) certificateFiles {
			template := testcert.Server("www.example.com")
			template.NotBefore, template.NotAfter = time.Now().Add(-age), time.Now().AddDate(0, 0, days)
			c := certificateFiles{Pair: testcert.New(template, nil)}
			c.cert, c.key = c.Write(t.TempDir(), "www")
			return c
		}
		commit := func(c certificateFiles) (sync string) {
			dir := t.TempDir()
			f.intends(c.save())
			f.succeeds("export -o " + dir)
			f.intends("discard example.com")
			return "sync --now -f " + dir
		}
		placeholder, signed := issue(time.Minute, 7), issue(9*time.Hour, 200)
		syncPlaceholder, syncSigned := commit(placeholder), commit(signed)
		f.intends(syncPlaceholder)
		f.presents(placeholder)
		f.matches(syncSigned, "!issued after")
		f.presents(signed)

		renewed := issue(time.Second, 300)
		f.intends(renewed.publish())
		for range 2 {
			f.intends(syncSigned)
			f.presents(renewed)
		}
	})
}

func TestHookLeavesAManagedHostManaged(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startUploadFleet(t)
		f.succeeds("tls add example.com www --managed --now")
		for _, command := range []string{f.first.publish(), f.first.publish() + " --json", f.first.save() + " --now", f.first.save()} {
			f.succeeds(command)
			f.matches("tls show example.com", "managed")
			f.wantNoDraft()
		}

		// Until the first issue, only the hook can renew the host.
		f.renew(45)
		renewed := f.issue(60, "www.example.com")
		f.matches(renewed.publish(), "stays managed", "uploading a certificate valid until")
		f.presents(renewed)
		f.matches("tls show example.com", "managed")
		f.wantNoDraft()
		f.isRefused(f.first.publish(), "a newer certificate", "a certificate valid until")
		f.presents(renewed)

		f.succeeds(renewed.publish() + " --force")
		f.matches("tls show example.com", "!managed")

		// A host that has no certificate yet loses nothing.
		f.succeeds("tls add example.com new --managed --now")
		token := regexp.MustCompile(`gdn_\S+`).FindString(f.succeeds("token create hook --zone example.com --allow edit,publish"))
		first := strings.Replace(f.issue(60, "new.example.com").publish(), " www ", " new ", 1)
		f.succeeds(first + " --token-file " + f.saveFile("token", token))
	})
}

// startManagedFleet returns a fleet in which a CA has issued a certificate for www.
func startManagedFleet(t *testing.T) uploadFleet {
	f, ctx := startUploadFleet(t), t.Context()
	f.succeeds("tls add example.com www --managed --now")
	hosts, err := f.API.ZoneCertificates(ctx, rig.Zone, client.PageOptions{})
	f.Must(hosts, err)
	workspace, err := f.Control.Store().WorkspaceByName(ctx, "Acme")
	f.Must(workspace, err)
	issued := certstate.Host{
		Key: certstate.Key{Zone: zone.ID(hosts.Items[0].ZoneID), Name: "www.example.com"}, Workspace: workspace.ID,
		Issued: certstate.Issued{NotBefore: time.Now(), NotAfter: time.Now().AddDate(0, 0, 90)},
	}
	store := f.Control.Store().Certificates()
	f.Must(nil, store.AcquireLease(ctx, "test", time.Hour))
	f.Must(store.Save(ctx, "test", certstate.Change{Host: issued}))
	return f
}

func TestDeliberateUploadEndsManagement(t *testing.T) {
	t.Run("--force", func(t *testing.T) {
		simulate(t, func(t *testing.T) {
			f := startManagedFleet(t)
			own := f.issue(60, "www.example.com")
			f.succeeds(own.publish() + " --force")
			f.presents(own)
			f.matches("tls show example.com", "!managed")
		})
	})
	t.Run("a change set", func(t *testing.T) {
		simulate(t, func(t *testing.T) {
			f := startManagedFleet(t)
			host, _, err := f.API.TLSHost(t.Context(), rig.Zone, "www")
			f.Must(host, err)
			host.Managed, host.Challenge = false, ""
			value, err := json.Marshal(host)
			f.Must(nil, err)
			op := client.Operation{Op: "set", Kind: "tls_host", Name: "www", Value: value}
			f.Must(f.API.ChangeZone(t.Context(), rig.Zone, client.ChangeSet{Operations: []client.Operation{op}}))
			f.matches("tls show example.com", "!managed")
		})
	})
}

func TestHookNeedsConsentAfterTheFirstIssue(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startManagedFleet(t)
		renewed := f.issue(60, "www.example.com")
		accept := f.isRefused(renewed.publish(), "a managed certificate", "without automatic renewal")
		f.matches("tls show example.com", "managed")
		f.succeeds(renewed.publish() + accept)
		f.presents(renewed)
		f.matches("tls show example.com", "!managed")
	})
}

func TestKeepManagedAdmitsANewHost(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startUploadFleet(t)
		host, _, err := f.API.TLSHost(t.Context(), rig.Zone, "www")
		f.Must(host, err)
		f.succeeds("tls rm example.com www")
		f.succeeds("apply --wait --accept-disruption")
		value, err := json.Marshal(host)
		f.Must(nil, err)
		op := client.Operation{Op: "set", Kind: "tls_host", Name: "www", Value: value, KeepManaged: true}
		f.Must(f.API.ChangeZone(t.Context(), rig.Zone, client.ChangeSet{Operations: []client.Operation{op}}))
		f.matches("tls show example.com", "www.example.com")
	})
}

func TestHookNeedsConsentToDropItsOwnMoveToAManagedCertificate(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startUploadFleet(t)
		f.succeeds("tls add example.com www --managed")
		renewed := f.issue(60, "www.example.com")
		accept := f.isRefused(renewed.publish(), "a managed certificate", "without automatic renewal")
		f.matches("tls show example.com", "managed")
		f.succeeds(renewed.publish() + accept)
		f.presents(renewed)
	})
}

func TestHookDoesNotPublishADraftThatMakesItsHostManaged(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startUploadFleet(t)
		f.succeeds("tls add example.com www --managed")
		f.ownToken("edit", "publish").isRefused(f.issue(60, "www.example.com").publish())
		f.presents(f.first)
		f.matches("tls status", "no managed certificate is published")
	})
}
