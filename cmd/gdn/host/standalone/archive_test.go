package standalone

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// backedUp returns the archive of a new server with the given settings.
func backedUp(t *testing.T, settings string) (path string) {
	dir := t.TempDir()
	_, err := Prepare(t.Context(), dir, "ops@example.com")
	must(t, err)
	s, err := settingsFrom(t, dir, settings)
	must(t, err)
	path = filepath.Join(t.TempDir(), "backup")
	must(t, Backup(t.Context(), s, path))
	if err := Backup(t.Context(), s, path); !errors.Is(err, fs.ErrExist) {
		t.Errorf("a second backup to the file returned %v", err)
	}
	if got := listDir(t, filepath.Dir(path)); got != "backup" {
		t.Errorf("the backup left %q", got)
	}
	return path
}

func listDir(t *testing.T, dir string) string {
	entries, err := os.ReadDir(dir)
	must(t, err)
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return strings.Join(names, " ")
}

// repack returns an archive whose entry of the given name is replaced by h and content, or added.
// A nil h removes the entry.
func repack(t *testing.T, archive []byte, name string, h *tar.Header, content string) []byte {
	in, err := gzip.NewReader(bytes.NewReader(archive))
	must(t, err)
	var out bytes.Buffer
	zipped, _ := gzip.NewWriterLevel(&out, gzip.BestSpeed)
	r, w := tar.NewReader(in), tar.NewWriter(zipped)
	for old, err := r.Next(); err == nil; old, err = r.Next() {
		if old.Name != name {
			must(t, w.WriteHeader(old))
			_, err := io.Copy(w, r)
			must(t, err)
		}
	}
	if h != nil {
		h.Size = int64(len(content))
		must(t, w.WriteHeader(h))
		_, err := io.WriteString(w, content)
		must(t, err)
	}
	must(t, errors.Join(w.Close(), zipped.Close()))
	return out.Bytes()
}

func TestRestoreRefusesBadArchivesAndChangesNothing(t *testing.T) {
	path := backedUp(t, "GUARDYN_A=x\n")
	good, err := os.ReadFile(path)
	must(t, err)
	flipped := slices.Clone(good)
	flipped[len(flipped)-6] ^= 1
	parent := t.TempDir()
	replace := func(name, content string) []byte { return repack(t, good, name, &tar.Header{Name: name}, content) }
	for name, tc := range map[string]struct {
		archive []byte
		want    string
	}{
		"truncated":        {good[:len(good)/2], "unexpected EOF"},
		"without trailer":  {good[:len(good)-4], "unexpected EOF"},
		"wrong checksum":   {flipped, "checksum"},
		"parent directory": {replace("../../outside", "x"), "unexpected entry"},
		"absolute name":    {replace(filepath.Join(parent, "outside"), "x"), "unexpected entry"},
		"link":             {repack(t, good, SettingsFile, &tar.Header{Name: SettingsFile, Typeflag: tar.TypeSymlink, Linkname: "../../outside"}, ""), "unexpected entry"},
		"repeated entry":   {repack(t, good, "", &tar.Header{Name: SettingsFile}, ""), "exists"},
		"huge entry":       {replace(SettingsFile, strings.Repeat("#", maxArchivedFile+1)), "larger than 4 MiB"},
		"no secrets":       {repack(t, good, "secrets.json", nil, ""), "secrets.json is missing"},
		"bad secrets":      {replace("secrets.json", "{"), "secrets.json"},
		"bad settings":     {replace(SettingsFile, "x"), "line 1"},
		"bad database":     {replace("guardyn.db", "SQLite format 3\x00"+strings.Repeat("x", 5000)), "damaged"},
	} {
		bad := filepath.Join(t.TempDir(), "bad")
		must(t, os.WriteFile(bad, tc.archive, 0o600))
		if _, err := Restore(t.Context(), bad, filepath.Join(parent, "data"), knownSettings); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s: got %v, want %q", name, err, tc.want)
		}
		if got := listDir(t, parent); got != "" {
			t.Fatalf("%s: the restore left %q", name, got)
		}
	}
	must(t, os.WriteFile(filepath.Join(parent, "notes"), nil, 0o600))
	if _, err := Restore(t.Context(), path, parent, knownSettings); !errors.Is(err, ErrNotEmpty) || listDir(t, parent) != "notes" {
		t.Errorf("into a directory with a file: got %v and %q", err, listDir(t, parent))
	}
}

func TestRestoreUsesCopiesOfMissingFiles(t *testing.T) {
	kept, lost := filepath.Join(t.TempDir(), "api.pem"), filepath.Join(t.TempDir(), "identities")
	must(t, errors.Join(os.WriteFile(kept, []byte("certificate"), 0o600), os.WriteFile(lost, []byte("identity"), 0o600)))
	path := backedUp(t, "GUARDYN_TLS_CERT="+kept+"\nGUARDYN_SECRET_IDENTITIES="+lost+"\n")
	must(t, os.Remove(lost))
	dir := t.TempDir()
	must(t, os.MkdirAll(filepath.Join(dir, stagingDir, "interrupted"), 0o700))
	redirected, err := Restore(t.Context(), path, dir, knownSettings)
	must(t, err)
	s, err := ReadSettings(dir, knownSettings)
	must(t, err)
	identity, err := os.ReadFile(s.Values()["GUARDYN_SECRET_IDENTITIES"])
	if err != nil || string(identity) != "identity" || s.Values()["GUARDYN_TLS_CERT"] != kept || len(redirected) != 1 {
		t.Errorf("got settings %q, identity %q, %v; redirected %q", s.Values(), identity, err, redirected)
	}
	if got := listDir(t, dir); got != "guardyn.db secret_identities.copy secrets.json settings.env" {
		t.Errorf("restored %q", got)
	}
}

func TestRestoreReplacesOnlyTheServersOwnMissingDatabase(t *testing.T) {
	own, foreign, dir := backedUp(t, ""), backedUp(t, ""), t.TempDir()
	restore := func(archive string) error {
		_, err := Restore(t.Context(), archive, dir, knownSettings)
		return err
	}
	must(t, os.Mkdir(filepath.Join(dir, nodeDir), 0o700))
	must(t, restore(own))
	must(t, os.Truncate(filepath.Join(dir, "guardyn.db"), 0))
	if err := restore(foreign); !errors.Is(err, ErrNotEmpty) {
		t.Errorf("with another server's archive: %v", err)
	}
	must(t, restore(own))
	if err := restore(own); !errors.Is(err, ErrHasDatabase) {
		t.Errorf("over a database: %v", err)
	}
	if got := listDir(t, dir); got != "guardyn.db node secrets.json settings.env" {
		t.Errorf("restored %q", got)
	}
}
