package siteverify

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestFilesThatTheOldServerRefuses(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"a.css", "b.css", "deploy.sh", "index.php", "config.php.bak", "data/a 1%.db", "data/.htaccess", "api/run.cgi", "meant/a.db"} {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(name), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	old := func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, ".php") || strings.Contains(r.URL.Path, ".sh") {
			t.Errorf("the old server got %s", r.URL)
		}
		if !strings.HasSuffix(r.URL.Path, ".css") {
			w.WriteHeader(http.StatusForbidden)
		}
	}
	served := ParseDirectory("/app/=" + dir)
	served.Except = []string{"/app/api"}
	o := Options{Directories: []Directory{served, {Path: dir + "/missing"}}, Skip: regexp.MustCompile("/meant/")}
	r := verify(t, http.HandlerFunc(old), http.StripPrefix("/app", http.FileServer(http.Dir(dir))), "", o)
	var got []string
	for _, g := range r.Differences {
		got = append(got, fmt.Sprint(g.Code, " ", g.Requests, " ", g.Examples[0].Request))
	}
	want := []string{"public 1 GET /app/config.php.bak", "public 1 GET /app/data/a%201%25.db"}
	if !slices.Equal(got, want) || r.Files != 4 || len(r.Warnings) != 3 || !strings.Contains(r.Warnings[1], "/app/deploy.sh") {
		t.Errorf("got %q in %+v", got, r)
	}
}
