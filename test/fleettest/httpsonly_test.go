package fleettest_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/protocol/httpapi"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

func startFleetWithHTTPS(t *testing.T) fleet {
	return startKeyedFleet(t, 1, rig.WithNodes(func(c *edgehost.EdgeConfig) { c.HTTPSAddr = ":443" }))
}

func (f fleet) wantHTTPSOnly(want map[string]bool) {
	f.t.Helper()
	for label, on := range want {
		saved, err := f.API.Site(f.t.Context(), label+".example.com")
		f.Must(saved, err)
		if saved.Config.HTTPSOnly != on {
			f.t.Errorf("https_only of %s is %t", label, !on)
		}
	}
}

// callAPI sends a request as a program without the Go client does. headers alternates names and values.
func (f fleet) callAPI(method, path, body string, headers ...string) {
	f.t.Helper()
	req, err := http.NewRequest(method, f.URL+path, strings.NewReader(body))
	f.Must(req, err)
	req.Header.Set("Authorization", "Bearer "+f.Token)
	req.Header.Set("Content-Type", "application/json")
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	resp, err := f.HTTP.Do(req)
	f.Must(resp, err)
	resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		f.t.Fatalf("%s %s: status %d", method, path, resp.StatusCode)
	}
}

func TestSiteAddIsHTTPSOnlyUnlessItSaysOtherwise(t *testing.T) {
	for _, publish := range []string{"", " --now"} {
		t.Run("flags"+publish, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startFleetWithHTTPS(t)
				origin := f.Origin("page")
				f.Edit("proxied A 192.0.2.1 ; proxied")
				f.Publish()
				add := func(label, flags string) {
					f.intends("site add " + label + ".example.com --origin " + origin + " " + flags + publish)
				}
				add("bare", "")
				add("cached", "--cache")
				add("off", "--https-only=false")
				add("plain", "--no-tls")
				add("plain-cached", "--no-tls --cache")
				add("behind", "--no-tls --https-only")
				add("proxied", "--replace")
				add("off", "")
				add("off", "--cache")
				f.wantHTTPSOnly(map[string]bool{
					"bare": true, "cached": true, "off": false, "plain": false, "plain-cached": false, "behind": true, "proxied": false,
				})
				f.intends("site set bare.example.com --unset https-only" + publish)
				f.intends("site set cached.example.com --stream" + publish)
				f.intends("site set plain.example.com --no-tls=false" + publish)
				f.wantHTTPSOnly(map[string]bool{"bare": false, "cached": true, "plain": false})
			})
		})
	}
}

func TestNewSiteDoesNotRedirectToAMissingListener(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startKeyedFleet(t, 1)
		elapse(5 * time.Second)
		f.intends("site add bare.example.com --origin " + f.Origin("page"))
		f.wantHTTPSOnly(map[string]bool{"bare": false})
	})
}

func TestAPIKeepsAnOmittedHTTPSOnly(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleetWithHTTPS(t)
		origins := `"origins":["http://` + f.Origin("page") + `"]`
		f.Edit("v TXT 1")
		f.Publish()
		for label, more := range map[string]string{"live": "", "live-off": `,"https_only":false`} {
			edit := fmt.Sprintf(`{"put_site":{"host":"%s.example.com","config":{%s%s}}}`, label, origins, more)
			f.callAPI("POST", "/v1/edits", edit)
			elapse(soak * 4)
		}
		put := func(label, more string, headers ...string) {
			f.callAPI("PUT", "/v1/sites/"+label+".example.com", "{"+origins+more+"}", headers...)
		}
		put("new", "")
		put("new", "")
		put("off", `,"https_only":false`)
		put("off", "")
		put("plain", `,"tls":"none"`)
		f.wantHTTPSOnly(map[string]bool{"live": true, "live-off": false, "new": true, "off": false, "plain": false})

		put("new", "", httpapi.HeaderKnownFields, "origins,https_only")
		f.wantHTTPSOnly(map[string]bool{"new": false})
	})
}

func TestFileKeepsAnOmittedHTTPSOnly(t *testing.T) {
	for _, flags := range [][]string{nil, {"--now"}} {
		t.Run(fmt.Sprint(flags), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				r := repository{fleet: startFleetWithHTTPS(t), dir: t.TempDir()}
				origin := "http://" + r.Origin("page")
				write := func(sites string) { r.write(rig.Zone, "sites: {"+strings.ReplaceAll(sites, "URL", origin)+"}\n") }
				write("old: {origins: URL, https_only: false}, strict: {origins: URL, https_only: true}")
				r.sync(exitGood, flags...)

				write("old: URL, strict: {origins: URL}")
				r.sync(exitGood, "--dry-run", "--detailed-exitcode")

				write("old: URL, strict: {origins: URL, https_only: false}, new: URL, plain: {origins: URL, tls: none}")
				r.intends("sync -f " + r.dir + " " + strings.Join(flags, " "))
				r.wantHTTPSOnly(map[string]bool{"old": false, "strict": false, "new": true, "plain": false})
				r.sync(exitGood, "--dry-run", "--detailed-exitcode")

				exported := t.TempDir()
				r.gdn(exitGood, "export", "-o", exported)
				text, err := os.ReadFile(filepath.Join(exported, rig.Zone+".yaml"))
				r.Must(text, err)
				if n := strings.Count(string(text), "https_only:"); n != 4 {
					t.Errorf("%d of 4 sites have the key:\n%s", n, text)
				}
			})
		})
	}
}
