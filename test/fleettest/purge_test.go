package fleettest_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

func TestPurgeReachesEveryNode(t *testing.T) {
	onEachDatabase(t, func(t *testing.T, database rig.Option) {
		f := startFleet(t, 3, database)
		var requests atomic.Int64
		f.edit("1", f.Serve(":0", func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Cache-Control", "max-age=3600")
			w.Header().Set("Cache-Tag", strings.Split(r.URL.Path, "/")[1])
			fmt.Fprintf(w, "%s %d", r.URL.RequestURI(), requests.Add(1))
		}))
		f.Publish()
		// A node flushes its cache when it first learns its position in the purge log.
		f.eventually("a position in the purge log", f.Nodes, func(n *rig.Node) error {
			return hasLines(n.Admin("/metrics"), "guardyn_edge_purge_sequence 0")
		})

		paths := []string{"/a/1", "/a/1?q", "/a/2", "/b/1"}
		previous := map[string]string{} // bodies by node and path
		wantFetched := func(when string, want ...string) {
			t.Helper()
			for _, n := range f.Nodes {
				var fetched []string
				for _, path := range paths {
					resp, body, err := n.Request("http://www.example.com" + path)
					if err != nil || resp.StatusCode != http.StatusOK || !strings.HasPrefix(body, path+" ") {
						t.Fatalf("%s on %s: %v %q, %v", path, n.Name, resp, body, err)
					}
					if body != previous[n.Name+path] {
						fetched = append(fetched, path)
					}
					previous[n.Name+path] = body
				}
				if !slices.Equal(fetched, want) {
					t.Errorf("%s: %s fetched %q from the origin, want %q", when, n.Name, fetched, want)
				}
			}
		}
		wantFetched("at first", paths...)
		wantFetched("without a purge")
		for _, row := range []struct{ flags, want []string }{
			{[]string{"--url", "HTTP://www.example.com:80/a/../a/1"}, []string{"/a/1"}},
			{[]string{"--url", "https://www.example.com/a/1?q"}, []string{"/a/1?q"}}, // the site has no TLS
			{[]string{"--prefix", "www.example.com/a/1"}, []string{"/a/1", "/a/1?q"}},
			{[]string{"--tag", "a"}, []string{"/a/1", "/a/1?q", "/a/2"}},
			{[]string{"--all"}, paths},
			{[]string{"--tag", "c", "--tag", "b"}, []string{"/b/1"}},
		} {
			out, errs := f.gdn(exitGood, append([]string{"purge", rig.Zone, "--wait"}, row.flags...)...)
			if !strings.HasSuffix(out+errs, "✓ purge applied by 3 nodes\n") {
				t.Errorf("%q printed %q and %q", row.flags, out, errs)
			}
			wantFetched(fmt.Sprint(row.flags), row.want...)
		}
	})
}
