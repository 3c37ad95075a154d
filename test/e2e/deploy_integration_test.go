//go:build integration

package e2e_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// A shopHandler reports whether it has responded. Otherwise the shop responds as usual.
type shopHandler func(*runningShop, http.ResponseWriter, *http.Request) bool

// releaseWhere returns a release that handles the requests that match in its own way.
func releaseWhere(matches func(n int64, r *http.Request) bool, handle shopHandler) shopRelease {
	return shopRelease{intercept: func(s *runningShop, n int64, w http.ResponseWriter, r *http.Request) bool {
		return matches(n, r) && handle(s, w, r)
	}}
}

func hasPathPrefix(prefix string) func(int64, *http.Request) bool {
	return func(_ int64, r *http.Request) bool { return strings.HasPrefix(r.URL.Path, prefix) }
}

func amongFirst(limit int64) func(int64, *http.Request) bool {
	return func(n int64, _ *http.Request) bool { return n <= limit }
}

// isOrder matches only visitors' requests, because nodes repeat no write.
func isOrder(_ int64, r *http.Request) bool { return r.Method == http.MethodPost }

func failWith(status int) shopHandler {
	return func(_ *runningShop, w http.ResponseWriter, _ *http.Request) bool {
		http.Error(w, http.StatusText(status), status)
		return true
	}
}

func delayBy(delay time.Duration) shopHandler {
	return func(_ *runningShop, _ http.ResponseWriter, r *http.Request) bool {
		select {
		case <-time.After(delay):
		case <-r.Context().Done():
		}
		return false
	}
}

const shopVisitors = 8

func TestIntegrationDeployScriptDeploysGoodReleases(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		release  shopRelease
		visitors int
	}{
		"no traffic":  {shopRelease{}, 0},
		"starts late": {shopRelease{listensAfter: 5 * time.Second}, shopVisitors},
		"warms up":    {releaseWhere(amongFirst(10), failWith(http.StatusServiceUnavailable)), shopVisitors},
		"cold cache":  {releaseWhere(amongFirst(30), delayBy(400*time.Millisecond)), shopVisitors},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newDeployment(t, 1, c.release)
			d.open(c.visitors)
			d.deploy(scriptDeployed)
			d.wantServing(d.next, d.old)
			d.wantNoFailedRequest()
		})
	}
}

func TestIntegrationDeployScriptKeepsOldAssets(t *testing.T) {
	t.Parallel()
	for name, release := range map[string]shopRelease{"script": {script: newBuild}, "lazy chunk": {script: newBuild, chunk: newBuild}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newDeployment(t, 1, release)
			d.open(shopVisitors)
			d.gdn("site", "set", deployedHost, "--path", "/assets", "--files", d.files, "--now")
			d.deploy(scriptDeployed)
			d.wantServing(d.next, d.old)
			for name := range d.old.assets() { // a page that is still open
				d.visitors[0].fetch(http.MethodGet, name, "text/javascript", nil)
			}
			d.wantNoFailedRequest()
		})
	}
}

func TestIntegrationDeployScriptFinishesSlowRequests(t *testing.T) {
	t.Parallel()
	d := newDeployment(t, 1, shopRelease{})
	exporting := make(chan struct{})
	sending, endRequests := context.WithCancel(t.Context())
	defer endRequests()
	d.old.shopRelease = releaseWhere(hasPathPrefix("/export"), func(*runningShop, http.ResponseWriter, *http.Request) bool {
		close(exporting)
		<-sending.Done()
		return false
	})
	// The time that the switch takes on a busy machine must not end either request.
	d.open(shopVisitors, "--origin-timeout", "10m")
	var export, upload sync.WaitGroup
	export.Go(func() { d.visitors[0].fetch(http.MethodPost, "/export", "application/json", nil) })
	<-exporting

	// The upload's body arrives slowly, and ends only after the switch.
	body, sender := io.Pipe()
	upload.Go(func() {
		defer sender.Close()
		for tick := time.Tick(time.Second); sending.Err() == nil; <-tick {
			_, _ = sender.Write(make([]byte, 10_000))
		}
	})
	upload.Go(func() {
		_, header := d.visitors[1].fetch(http.MethodPost, "/upload", "application/json", body)
		if got := header.Get("X-Release"); got != d.old.address {
			t.Errorf("the upload reached %q, want the release with which it began", got)
		}
	})
	d.beforeWait = func() { time.AfterFunc(8*time.Second, endRequests) }
	d.must(d.awaitRounds(2))

	output := d.deploy(scriptDeployed)
	export.Wait()
	upload.Wait()
	d.wantServing(d.next, d.old)
	d.wantNoFailedRequest()
	if undo := d.follow(output, "and run"); !strings.Contains(undo, "--accept") {
		t.Error("the undo returns to a stopped release without consent")
	}
}

func TestIntegrationDeployScriptFinishesAnEventStream(t *testing.T) {
	t.Parallel()
	d := newDeployment(t, 1, shopRelease{})
	began := make(chan struct{})
	answering, endAnswer := context.WithCancel(t.Context())
	defer endAnswer()
	d.old.shopRelease = releaseWhere(hasPathPrefix("/answer"), func(_ *runningShop, w http.ResponseWriter, _ *http.Request) bool {
		w.Header().Set("Content-Type", "text/event-stream")
		_ = http.NewResponseController(w).Flush()
		close(began)
		<-answering.Done()
		fmt.Fprint(w, "data: done\n\n")
		return true
	})
	d.open(0)
	var reading sync.WaitGroup
	reading.Go(func() {
		body, _, err := newShopVisitor(0, d.nodes[0]).request(http.MethodGet, "/answer", "text/event-stream", nil)
		if err != nil || !strings.Contains(string(body), "done") {
			t.Errorf("the stream has %q and %v, want its last event", body, err)
		}
	})
	<-began
	d.beforeWait = func() { time.AfterFunc(8*time.Second, endAnswer) }
	d.deploy(scriptDeployed)
	endAnswer()
	reading.Wait()
	d.wantServing(d.next, d.old)
}

func TestIntegrationDeployScriptStopsHarmfulReleases(t *testing.T) {
	t.Parallel()
	isPage := func(_ int64, r *http.Request) bool { return r.URL.Path != "/up" }
	missingAssets := releaseWhere(hasPathPrefix("/assets/"), failWith(http.StatusNotFound))
	missingAssets.script = newBuild
	for name, c := range map[string]struct {
		release shopRelease
		env     []string
		onTrial bool // only visitors can reveal the harm
	}{
		"never starts":   {release: shopRelease{listensAfter: -1}, env: []string{"READY_TIMEOUT=1"}},
		"slow":           {release: releaseWhere(isPage, delayBy(2500*time.Millisecond)), env: []string{"READY_TIMEOUT=4"}},
		"page fails":     {release: releaseWhere(hasPathPrefix("/products"), failWith(http.StatusInternalServerError))},
		"assets missing": {release: missingAssets},
		"API sends HTML": {release: releaseWhere(hasPathPrefix("/api/items"), func(s *runningShop, w http.ResponseWriter, _ *http.Request) bool {
			sendAs(w, "text/html", s.page())
			return true
		})},
		"writes fail": {release: releaseWhere(isOrder, failWith(http.StatusInternalServerError)), onTrial: true},
		"crashes": {release: releaseWhere(isOrder, func(s *runningShop, _ http.ResponseWriter, _ *http.Request) bool {
			return s.server.Close() == nil
		}), onTrial: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newDeployment(t, 1, c.release)
			d.open(shopVisitors)
			output := d.deploy(scriptNotDeployed, c.env...)
			if c.onTrial && !strings.Contains(output, "nodes counted no write that the new origin accepted") {
				t.Error("the script does not say that no write is stranded")
			}
			d.wantServing(d.old, d.next)
			if failures := d.failedRequests(); len(failures) > 0 && !c.onTrial {
				t.Errorf("visitors have got the release:\n%s", strings.Join(failures, "\n"))
			}
		})
	}
}

func TestIntegrationDeployScriptLeavesTheWayBack(t *testing.T) {
	t.Parallel()
	d := newDeployment(t, 1, shopRelease{})
	d.open(shopVisitors)
	d.gdn("cluster", "set", "bake=30m")
	output := d.deploy(scriptDeployed)
	d.wantServing(d.next, nil)
	if again := d.deploy(scriptKeptBoth); !strings.Contains(again, "gdn change wait") {
		t.Error("a second run does not name the change that may be rolled back")
	}
	d.follow(output, "and run")
	d.wantServing(d.old, nil)

	// The release still runs, so START has nothing to do.
	refusal := d.deploy(scriptKeptBoth, "START=true")
	d.wantServing(d.old, nil)
	question := d.follow(refusal, "an operator runs")
	d.follow(refusal, "an operator runs", regexp.MustCompile(`--accept=\w+`).FindString(question))
	d.wantServing(d.next, nil)
	d.wantNoFailedRequest()
}

func TestIntegrationDeployScriptSeesWhatHappensAfterTheMove(t *testing.T) {
	t.Parallel()
	t.Run("undo", func(t *testing.T) {
		t.Parallel()
		d := newDeployment(t, 1, shopRelease{})
		d.open(shopVisitors)
		d.beforeWait = func() { d.follow("run: gdn undo v2", "run") }
		d.deploy(scriptKeptBoth)
		d.wantServing(d.old, nil)
		d.wantNoFailedRequest()
	})
	t.Run("another site's trial", func(t *testing.T) {
		t.Parallel()
		d := newDeployment(t, 1, shopRelease{})
		d.open(shopVisitors)
		d.beforeWait = func() {
			d.gdn("site", "add", "blog.example.com", "--no-tls", "--origin", d.next.url())
			d.gdn("apply", "--coordinated", "--confirm-window", "10m", "--soak", "3s")
			testwait.Until(t, "the trial", func() bool {
				status := d.gdn("status", "--json")
				return regexp.MustCompile(`"serving": ?0`).MatchString(status) || strings.TrimSpace(d.gdn("change", "list", "--open", "--json")) == "[]"
			})
		}
		d.deploy(scriptDeployed)
		d.wantServing(d.next, d.old)
	})
	t.Run("another site on the old release", func(t *testing.T) {
		t.Parallel()
		d := newDeployment(t, 1, shopRelease{})
		d.open(shopVisitors)
		d.beforeWait = func() { d.gdn("site", "add", "blog.example.com", "--no-tls", "--origin", d.old.url(), "--now") }
		d.deploy(scriptKeptBoth)
		d.wantServing(d.next, nil)
	})
	t.Run("queued move back", func(t *testing.T) {
		t.Parallel()
		d := newDeployment(t, 1, shopRelease{})
		d.open(shopVisitors)
		d.beforeWait = func() {
			d.gdn("change", "freeze", "-m", "release")
			d.follow("run: gdn site set "+deployedHost+" --origin "+d.old.url()+" --now --timeout 2s", "run")
			testwait.Until(t, "the queued move", func() bool { return strings.Contains(d.gdn("change", "list", "--open", "--json"), "queued") })
		}
		d.deploy(scriptKeptBoth, "IDLE_TIMEOUT=3")
		d.wantServing(d.next, nil)
	})
	t.Run("crash that no node has seen", func(t *testing.T) {
		t.Parallel()
		d := newDeployment(t, 1, shopRelease{})
		d.open(0)
		d.beforeWait = func() { _ = d.next.server.Close() }
		if output := d.deploy(scriptKeptBoth); !strings.Contains(output, "Keep "+d.old.url()) || d.old.stopped.Load() {
			t.Error("the script does not keep the only release that works")
		}
	})
	t.Run("late failures", func(t *testing.T) {
		t.Parallel()
		broken := make(chan struct{})
		isLateOrder := func(n int64, r *http.Request) bool {
			select {
			case <-broken:
				return isOrder(n, r)
			default:
				return false
			}
		}
		d := newDeployment(t, 1, releaseWhere(isLateOrder, failWith(http.StatusInternalServerError)))
		d.open(shopVisitors)
		d.beforeWait = func() {
			close(broken)
			testwait.Until(t, "a warning", func() bool { return strings.Contains(d.gdn("status", "--json"), "failing_after_change") })
		}
		d.deploy(scriptKeptBoth)
		d.wantServing(d.next, nil)
	})
}

func TestIntegrationDeployScriptKeepsAColleaguesMove(t *testing.T) {
	t.Parallel()
	d := newDeployment(t, 1, shopRelease{})
	hotfix := &runningShop{address: freeAddr(t)}
	d.must(d.start(hotfix))
	defer hotfix.server.Close()
	moveAway := sync.OnceFunc(func() { d.gdn("site", "set", deployedHost, "--origin", hotfix.url(), "--now") })
	d.next.shopRelease = releaseWhere(hasPathPrefix("/up"), func(*runningShop, http.ResponseWriter, *http.Request) bool {
		moveAway()
		return false
	})
	d.open(0)
	d.deploy(scriptNotDeployed)
	d.wantServing(hotfix, d.next)
}

func TestIntegrationDeployScriptMovesSeveralHosts(t *testing.T) {
	t.Parallel()
	const otherHost = "shop.example.org"
	t.Run("both", func(t *testing.T) {
		t.Parallel()
		d := newDeployment(t, 1, shopRelease{})
		d.hosts = append(d.hosts, otherHost)
		d.open(shopVisitors)
		d.deploy(scriptDeployed)
		d.wantServing(d.next, d.old)
		d.wantNoFailedRequest()
	})
	t.Run("the second is refused", func(t *testing.T) {
		t.Parallel()
		// The script's own requests succeed, and those that nodes repeat fail.
		isCompared := func(_ int64, r *http.Request) bool {
			return r.Host == otherHost && r.Header.Get("X-Guardyn-Repeat") != ""
		}
		d := newDeployment(t, 1, releaseWhere(isCompared, failWith(http.StatusInternalServerError)))
		d.hosts = append(d.hosts, otherHost)
		d.open(shopVisitors)
		d.deploy(scriptNotDeployed)
		d.wantServing(d.old, d.next)
		d.wantNoFailedRequest()
	})
	t.Run("one is forgotten", func(t *testing.T) {
		t.Parallel()
		d := newDeployment(t, 1, shopRelease{})
		d.open(shopVisitors)
		d.gdn("site", "add", otherHost, "--no-tls", "--origin", d.old.url(), "--now")
		if output := d.deploy(scriptKeptBoth); !strings.Contains(output, "another zone uses it") {
			t.Error("the script does not say why the old release must stay")
		}
		d.wantServing(d.next, nil)
	})
}

func TestIntegrationDeployScriptRetriesASlowerRelease(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]int{"by chance": scriptDeployed, "every time": scriptNotDeployed} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			// Only comparisons are slow. Each warm-up begins with the health URL.
			var warmUps atomic.Int64
			isSlow := func(_ int64, r *http.Request) bool {
				if r.URL.Path == "/up" {
					warmUps.Add(1)
				}
				return r.Header.Get("X-Guardyn-Repeat") != "" && (warmUps.Load() == 1 || want == scriptNotDeployed)
			}
			d := newDeployment(t, 1, releaseWhere(isSlow, delayBy(500*time.Millisecond)))
			d.open(shopVisitors)
			output := d.deploy(want)
			if warmUps.Load() != 2 {
				t.Errorf("got %d warm-ups, want 2", warmUps.Load())
			}
			if want == scriptDeployed && !regexp.MustCompile(`checked: \d+ URLs on the old and the new backend`).MatchString(output) {
				t.Error("the second attempt has not compared every URL")
			}
			d.wantNoFailedRequest()
		})
	}
}

// onTrial returns a deployment on three nodes, and a channel that is closed once its trial has begun.
func onTrial(t *testing.T) (*deployment, <-chan struct{}) {
	began := make(chan struct{})
	note := sync.OnceFunc(func() { close(began) })
	d := newDeployment(t, 3, releaseWhere(isOrder, func(*runningShop, http.ResponseWriter, *http.Request) bool {
		note()
		return false
	}))
	d.open(shopVisitors)
	return d, began
}

func awaitTrialOfRelease(t *testing.T, began <-chan struct{}) {
	select {
	case <-began:
	case <-time.After(testwait.Timeout):
		t.Fatal("no visitor has reached the new release")
	}
}

func TestIntegrationDeployScriptIsKilled(t *testing.T) {
	t.Parallel()
	d, began := onTrial(t)
	wait, kill := d.launch()
	awaitTrialOfRelease(t, began)
	kill()
	wait()
	// Whether or not the trial has ended by now, the repeated job must touch neither release.
	d.deploy(scriptKeptBoth)
	d.awaitOutcome()
	d.deploy(scriptKeptBoth)
	d.wantServing(d.next, nil)
	d.wantNoFailedRequest()
}

func (d *deployment) awaitOutcome() {
	testwait.Until(d.t, "the end of the change", func() bool { return strings.TrimSpace(d.gdn("change", "list", "--open", "--json")) == "[]" })
	d.must(d.awaitRounds(1))
}

func TestIntegrationDeployScriptLosesANode(t *testing.T) {
	t.Parallel()
	d, began := onTrial(t)
	wait, _ := d.launch()
	awaitTrialOfRelease(t, began)
	d.nodes[2].Kill()
	if exit, output := wait(); exit != scriptKeptBoth || !strings.Contains(output, "edge-3 is silent") {
		t.Errorf("the script exits with %d, want it to report the node", exit)
	}
	if d.old.stopped.Load() || d.next.stopped.Load() {
		t.Error("the script has stopped a release that the node may use")
	}
	d.wantNoFailedRequest()
}

func TestIntegrationDeployScriptLosesTheControlPlane(t *testing.T) {
	t.Parallel()
	d, began := onTrial(t)
	// The script survives the first outage, which leaves it with some outcome. The second one lasts.
	d.beforeWait = func() { d.control.Kill() }
	wait, _ := d.launch()
	awaitTrialOfRelease(t, began)
	d.control.Kill()
	d.startControl()
	if exit, _ := wait(); exit != scriptKeptBoth {
		t.Errorf("the script exits with %d, want %d", exit, scriptKeptBoth)
	}
	if d.old.stopped.Load() || d.next.stopped.Load() {
		t.Error("the script has stopped a release without knowing what is live")
	}
	d.wantNoFailedRequest()
}
