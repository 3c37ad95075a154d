//go:build integration && realdrills

package realdrills

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// jupyter has users who sign in with a form, and who save and rename files. Scripts read with a token.
var jupyter = &application{
	name: "JupyterLab", story: "/api?probe=%d", start: startJupyter,
	readers:   []reader{readNotebook, openJupyter, readNotebook, askJupyterVersion},
	newEditor: func(_ *server, b *browser) editor { return &analyst{b, fmt.Sprint("notes", rand.Uint32())} },
}

func startJupyter(t *testing.T, i *instance, dir, address string) {
	need(t, "jupyter")
	for n := 1; n <= stories; n++ {
		writeFile(t, filepath.Join(dir, "files", fmt.Sprint("story", n, ".txt")), storyText(n))
	}
	host, port, _ := strings.Cut(address, ":")
	cmd := exec.Command(filepath.Join(cacheDir(t), "jupyter/bin/jupyter-lab"), "--allow-root", "--no-browser", "--ip="+host, "--port="+port,
		"--log-level=CRITICAL", "--IdentityProvider.token="+password, "--ServerApp.root_dir="+filepath.Join(dir, "files"),
		"--ServerApp.allow_remote_access=True", "--ServerApp.trust_xheaders=True", "--LabApp.extension_manager=readonly")
	cmd.Args = append(cmd.Args, i.options...)
	cmd.Env = []string{"HOME=" + dir}
	startListener(t, "tcp", address, cmd)
}

func openJupyter(b *browser, _ *application, _ *rand.Rand) error {
	return b.open(siteURL+"/", "password_input")
}

func askJupyterVersion(b *browser, _ *application, _ *rand.Rand) error {
	return b.readText("Uptime-Kuma/1.23", "/api", "version")
}

func readNotebook(b *browser, _ *application, random *rand.Rand) error {
	n := pickStory(random)
	header := http.Header{"Authorization": {"token " + password}}
	p, err := b.call("python-requests/2.32", http.MethodGet, fmt.Sprint(siteURL, "/api/contents/story", n, ".txt"), header, nil)
	if err != nil {
		return err
	}
	return p.require(storyText(n))
}

// An analyst works on one file.
type analyst struct {
	*browser
	file string
}

func (e *analyst) xsrf() string {
	for _, c := range e.client.Jar.Cookies(e.page.url) {
		if c.Name == "_xsrf" {
			return c.Value
		}
	}
	return ""
}

func (e *analyst) signIn() error {
	if err := e.open(siteURL+"/login", "password_input"); err != nil {
		return err
	}
	form := url.Values{"_xsrf": {e.xsrf()}, "password": {password}}
	header := http.Header{"Content-Type": {"application/x-www-form-urlencoded"}}
	p, err := e.fetch("document", http.MethodPost, siteURL+"/login?next=%2Flab", header, []byte(form.Encode()))
	if err != nil {
		return err
	}
	return e.show(p, "jupyter-config-data")
}

func (e *analyst) tasks() []func() error {
	return []func() error{
		e.saveAndRename,
		func() error { return e.converse("/api/events/subscribe", "{}", "") },
		func() error { return e.save(e.file+".csv", largeText) },
	}
}

func (e *analyst) contents(method, name, body, text string) error {
	return e.callAPI(method, "/api/contents/"+name, http.Header{"X-Xsrftoken": {e.xsrf()}}, body, text)
}

func (e *analyst) save(name, text string) error {
	return e.contents(http.MethodPut, name, `{"type":"file","format":"text","content":"`+text+`"}`, name)
}

func (e *analyst) saveAndRename() error {
	name, text := e.file+".txt", fmt.Sprint("result", rand.Uint64())
	if err := e.save(name, text); err != nil {
		return err
	}
	if err := e.contents(http.MethodGet, name, "", text); err != nil {
		return err
	}
	return e.contents(http.MethodPatch, name, `{"path":"`+text+`.txt"}`, text)
}
