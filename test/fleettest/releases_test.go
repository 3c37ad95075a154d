package fleettest_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

const releaseHost = "app.example.com"

// releaseFleet serves the site releaseHost from the directories 1, 2, 3 and so on.
type releaseFleet struct {
	fleet
	root string
}

func runReleaseFleet(t *testing.T, nodes int, test func(releaseFleet), change ...func(*edgehost.EdgeConfig)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := releaseFleet{root: t.TempDir()}
		f.fleet = startFleet(t, nodes, rig.WithNodes(func(c *edgehost.EdgeConfig) {
			c.AllowedFiles = []string{f.root}
			for _, apply := range change {
				apply(c)
			}
		}))
		f.gdn(0, "site", "add", releaseHost, "--files", f.build(1), "--no-tls")
		f.publish()
		test(f)
	})
}

func chunk(release int) string { return fmt.Sprintf("/assets/Orders-Ds7jF-d%d.js", release) }

func (f releaseFleet) dir(release int) string { return fmt.Sprint(f.root, "/", release) }

func (f releaseFleet) write(name, content string) {
	f.Must(nil, os.MkdirAll(filepath.Dir(name), 0o700))
	f.Must(nil, os.WriteFile(name, []byte(content), 0o600))
}

// build writes a release, and returns its directory. Later releases have later times.
func (f releaseFleet) build(release int) string {
	dir := f.dir(release)
	f.write(dir+"/index.html", `<!doctype html><script src="`+chunk(release)+`"></script>`)
	f.write(dir+"/404.html", fmt.Sprint("not in release ", release))
	f.write(dir+chunk(release), "chunk")
	f.write(fmt.Sprint(dir, "/only", release, ".js"), "unhashed")
	f.Must(nil, os.Chtimes(dir, time.Time{}, time.Unix(1e9+int64(release), 0)))
	return dir
}

func (f releaseFleet) publish() {
	time.Sleep(2 * time.Second) // a purge at the time of a publication ends its overlap
	f.Publish()
	time.Sleep(2 * time.Second)
}

func (f releaseFleet) set(flags ...string) {
	f.gdn(0, append([]string{"site", "set", releaseHost}, flags...)...)
}

func (f releaseFleet) release(release int, flags ...string) {
	f.set(append([]string{"--files", f.build(release)}, flags...)...)
	f.publish()
}

func (f releaseFleet) get(n *rig.Node, path string) (status int, body string) {
	resp, body, err := n.Request("http://" + releaseHost + path)
	f.Must(nil, err)
	return resp.StatusCode, body
}

// wantChunks checks which releases' chunks each node serves, as in "1 2".
func (f releaseFleet) wantChunks(when, want string) {
	f.t.Helper()
	for _, n := range f.Nodes {
		var served []string
		for release := range 10 {
			if status, _ := f.get(n, chunk(release)); status == http.StatusOK {
				served = append(served, fmt.Sprint(release))
			}
		}
		if got := strings.Join(served, " "); got != want {
			f.t.Fatalf("%s: %s serves the chunks of the releases %q, want %q", when, n.Name, got, want)
		}
	}
}

// run runs a command, and gives the nodes time to follow.
func (f releaseFleet) run(args ...string) {
	f.t.Helper()
	f.gdn(0, args...)
	time.Sleep(5 * time.Second)
}

func (f releaseFleet) restart(whileDown func()) {
	f.Nodes[0].Stop()
	whileDown()
	f.Nodes[0].Start()
	time.Sleep(3 * time.Second)
}

func TestAnOverlapIsShownUntilItEnds(t *testing.T) {
	runReleaseFleet(t, 2, func(f releaseFleet) {
		const purge = "purge example.com --prefix app.example.com/"
		wantShown := func(want int, args ...string) {
			f.t.Helper()
			if _, notes := f.gdn(0, args...); strings.Count(notes, "gdn "+purge) != want {
				f.t.Errorf("gdn %s should show %d overlaps:\n%s", args, want, notes)
			}
		}
		f.write(f.dir(1)+"/IMG_4821.jpg", "a photo")
		f.set("--files", f.build(2))
		wantShown(1, "apply", "--safe")
		if status, _ := f.get(f.Nodes[0], "/IMG_4821.jpg"); status != http.StatusNotFound {
			f.t.Errorf("a removed photo got %d", status)
		}
		f.set("--response-header", "X-Team: red")
		wantShown(0, "apply", "--safe")
		wantShown(1, "site", "show", releaseHost)
		f.run(strings.Fields(purge)...)
		f.wantChunks("after the purge", "2")
		wantShown(0, "site", "show", releaseHost)

		f.release(3)
		wantShown(1, "site", "show", releaseHost)
		f.Must(nil, os.RemoveAll(f.dir(2)))
		time.Sleep(5 * time.Second)
		wantShown(0, "site", "show", releaseHost)
	})
}

func TestThePreviousReleaseSuppliesHashedAssets(t *testing.T) {
	runReleaseFleet(t, 1, func(f releaseFleet) {
		f.release(2, "--error-page", "404=/404.html")
		f.wantChunks("after a release", "1 2")
		if status, body := f.get(f.Nodes[0], "/only1.js"); status != http.StatusNotFound || body != "not in release 2" {
			f.t.Errorf("a file without a hash got %d %q", status, body)
		}
		f.restart(func() {})
		f.wantChunks("after a restart", "1 2")
		f.release(3, "--response-header", "X-Frame-Options: SAMEORIGIN")
		if _, body := f.get(f.Nodes[0], "/none"); body != "not in release 3" {
			f.t.Errorf("the error page of the next release is %q", body)
		}
		f.wantChunks("after another release", "2 3")

		f.restart(func() {})
		f.run("undo", ownLast)
		f.wantChunks("after an undo", "2")
		f.release(3)
		f.wantChunks("after a second attempt", "2 3")
		f.run("rollback", "--emergency")
		f.wantChunks("after a rollback", "2")
	})
}

func TestAnUncertainNodeServesNoUndoneRelease(t *testing.T) {
	runReleaseFleet(t, 1, func(f releaseFleet) {
		f.release(2)
		f.AddNode(client.NewNode{Name: "late", Cohort: true})
		time.Sleep(5 * time.Second)
		f.run("undo", ownLast)
		f.wantChunks("after an undo", "1")
		f.release(3)
		f.wantChunks("after a release", "1 3")

		// A site that alternates between two directories returns to an earlier one with each release.
		f.Must(nil, os.Chtimes(f.dir(1), time.Time{}, time.Unix(2e9, 0)))
		f.set("--files", f.dir(1))
		f.publish()
		f.run("undo", ownLast)
		f.wantChunks("after the undo of a reused directory", "3")
	})
}

func TestPurgesAndAccessRulesEndThePreviousRelease(t *testing.T) {
	withoutCache := func(c *edgehost.EdgeConfig) { c.CacheMemory = -1 }
	runReleaseFleet(t, 1, func(f releaseFleet) {
		purge := func(host string) { f.run("purge", "example.com", "--url", "http://"+host+chunk(1)) }
		f.gdn(0, "site", "add", "other.example.com", "--files", f.dir(1), "--no-tls")
		f.release(2)
		purge("other.example.com")
		f.wantChunks("after a purge of another site", "1 2")
		purge(releaseHost)
		f.wantChunks("after a purge", "2")
		f.restart(func() {})
		f.wantChunks("after a purge and a restart", "2")
		f.release(3)
		f.wantChunks("after the next release", "2 3")
		f.restart(func() { purge(releaseHost) })
		f.wantChunks("after a purge that the node missed", "3")

		f.set("--path", "/assets", "--forward-auth", "http://"+f.Origin("admitted"))
		f.publish()
		f.release(4)
		f.wantChunks("behind the same authentication", "3 4")
		f.release(5, "--unset", "path=/assets")
		f.wantChunks("after a release that is public", "5")

		f.Must(f.API.CreateWorkspace(f.t.Context(), client.NewWorkspace{Name: "Shop", Plan: "standard"}))
		f.run("origin-grant", "add", f.dir(5), "Acme", "--accept-disruption")
		f.run("origin-grant", "add", f.dir(6), "Acme")
		f.release(6)
		f.wantChunks("beside another workspace", "5 6")
		f.run("origin-grant", "rm", f.dir(5), "Acme")
		f.wantChunks("after a revocation", "6")
	}, withoutCache)
}

func TestBothReleasesWorkDuringAStagedTrial(t *testing.T) {
	runReleaseFleet(t, 2, func(f releaseFleet) {
		begin := func(release int) string {
			f.set("--files", f.build(release))
			options := window(10*time.Minute, time.Minute)
			options.TrialEdit = client.TrialEdit{Stages: new("1,100%")}
			id := f.StartRollout(options)
			time.Sleep(10 * time.Second)
			_, first := f.get(f.Nodes[0], "/")
			if _, second := f.get(f.Nodes[1], "/"); first == second {
				f.t.Fatalf("both nodes serve %q", first)
			}
			return id
		}
		f.reports(map[string]any{"cohort": true, "stale": false})
		id := begin(2)
		f.wantChunks("during a trial", "1 2")
		f.run("rollout", "revert", id)
		f.wantChunks("after its revert", "1")

		id = begin(2)
		f.wantChunks("during the second trial", "1 2")
		for _, n := range f.Nodes {
			if _, page := f.get(n, "/"); strings.Contains(page, chunk(1)) {
				n.Stop()
				n.Start()
			}
		}
		time.Sleep(3 * time.Second)
		f.wantChunks("after a restart of the node that waits", "1 2")
		f.AwaitEnd(id, barrier.Confirmed)
		f.wantChunks("after its confirmation", "1 2")

		id = begin(3)
		f.run("purge", "example.com", "--all")
		f.AwaitEnd(id, barrier.Confirmed)
		f.wantChunks("after a purge in the first stage", "3")
	})
}

func TestChecksDoNotUseThePreviousRelease(t *testing.T) {
	runReleaseFleet(t, 1, func(f releaseFleet) {
		f.release(2)
		f.gdn(0, "check", "add", "example.com", "old", "http://"+releaseHost+chunk(1))
		f.rejects([]string{"apply", "--safe"}, "404")
		f.wantChunks("for visitors", "1 2")
	})
}

func TestFileLinksNeedTheOptionAndAGrant(t *testing.T) {
	runReleaseFleet(t, 1, func(f releaseFleet) {
		shared, link := f.root+"/shared", f.build(2)+"/uploads"
		want := func(when string, want int) {
			f.t.Helper()
			if status, _ := f.get(f.Nodes[0], "/uploads/a.txt"); status != want {
				f.t.Fatalf("%s: got %d, want %d", when, status, want)
			}
		}
		f.write(shared+"/uploads/a.txt", "upload")
		f.write(f.dir(2)+"/admin/index.php", "<?php")
		f.Must(nil, os.Symlink(shared+"/uploads", link))
		out, errs := f.gdn(0, "site", "set", releaseHost, "--files", f.dir(2), "--now")
		f.Must(nil, hasTexts(out+errs, "link "+link, "--file-links", "neither run nor send PHP files", "/admin/index.php"))
		want("without the option", http.StatusNotFound)
		time.Sleep(3 * time.Second)
		out, errs = f.gdn(0, "status")
		f.Must(nil, hasTexts(out+errs, "link "+link, "--file-links"))

		f.Must(f.API.CreateWorkspace(f.t.Context(), client.NewWorkspace{Name: "Shop", Plan: "standard"}))
		f.set("--file-links", shared)
		f.rejects([]string{"apply"}, shared+" is not granted")
		f.run("origin-grant", "add", shared, "Acme")
		f.publish()
		want("with the option", http.StatusOK)
		f.rejects([]string{"origin-grant", "add", shared + "/uploads", "Shop"}, releaseHost)
		f.run("origin-grant", "rm", shared, "Acme")
		want("after a revocation", http.StatusNotFound)
		f.wantChunks("after a revocation", "1 2")
	})
}

func hasTexts(output string, texts ...string) error {
	for _, text := range texts {
		if !strings.Contains(output, text) {
			return fmt.Errorf("the output lacks %q:\n%s", text, output)
		}
	}
	return nil
}
