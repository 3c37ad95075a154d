//go:build integration && realdrills

package realdrills

import (
	"crypto/rand"
	"crypto/sha1"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

var dokuWiki = &application{
	name: "DokuWiki", story: "/story-%d", signedIn: "Logged in as", readers: pageReaders, newEditor: newWikiEditor,
}

// installDokuWiki creates a wiki with its own data and sessions in root.
func installDokuWiki(t *testing.T, root string) {
	copyPackaged(t, "usr/share/dokuwiki", root)
	copyPackaged(t, "var/lib/dokuwiki/data", filepath.Join(root, "data"))
	copyPackaged(t, "etc/dokuwiki", filepath.Join(root, "conf"))
	copyTestdata(t, "dokuwiki", root)
	// Debian's patches name the libraries by their installed paths.
	relocate := "s,'/usr/share/,'" + packagesDir(t) + "/usr/share/,"
	run(t, exec.Command("find", root, "-name", "*.php", "-exec", "sed", "-i", relocate, "{}", "+"))
	must(t, os.Mkdir(filepath.Join(root, "sessions"), 0o700))
	account := fmt.Sprintf("editor:%x:Editor:editor@example.com:user\n", sha1.Sum([]byte(password)))
	writeFile(t, filepath.Join(root, "conf/users.auth.php"), account)
	writeFile(t, filepath.Join(root, "data/pages/start.txt"), "====== Drill site ======\n")
	for n := 1; n <= stories; n++ {
		text := fmt.Sprintf("====== Story number %d ======\n%s\n", n, strings.Repeat("Some text. ", 20*n))
		writeFile(t, fmt.Sprintf("%s/data/pages/story-%d.txt", root, n), text)
	}
}

// warmWiki makes a wiki compile its styles and scripts, which it caches by host and port. On a busy
// machine, a comparison would otherwise refuse a new origin for its slow first response.
func (o *origins) warmWiki(t *testing.T, of *origin) {
	for _, script := range []string{"css.php", "js.php", "jquery.php"} {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, o.url(of)+"/lib/exe/"+script+"?t=dokuwiki", nil)
		must(t, err)
		request.Host = siteHost
		response, err := http.DefaultClient.Do(request)
		must(t, err)
		response.Body.Close()
		if response.StatusCode != http.StatusOK {
			t.Fatalf("%s: %s", request.URL, response.Status)
		}
	}
}

// wikiEditor edits a page of its own, because DokuWiki locks pages.
type wikiEditor struct {
	*browser
	pageURL string
}

func newWikiEditor(_ *server, b *browser) editor {
	return &wikiEditor{b, siteURL + "/notes:" + strings.ToLower(rand.Text())}
}

func (e *wikiEditor) tasks() []func() error { return []func() error{e.save} }

func (e *wikiEditor) signIn() error {
	if err := e.open(siteURL+"/start?do=login", "dw__login"); err != nil {
		return err
	}
	return e.submit("dw__login", url.Values{"u": {"editor"}, "p": {password}}, dokuWiki.signedIn)
}

func (e *wikiEditor) save() error {
	if err := e.open(e.pageURL+"?do=edit", dokuWiki.signedIn); err != nil {
		return err
	}
	text := rand.Text()
	// A rejected save shows the form again, so only the rendered paragraph proves success.
	return e.submit("dw__editform", url.Values{"wikitext": {text}, "do[save]": {"1"}}, "<p>\n"+text)
}
