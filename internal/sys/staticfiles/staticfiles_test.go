package staticfiles

import (
	"errors"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/internal/sys/filename"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func write(t *testing.T, name, content string) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(name), 0o755))
	must(t, os.WriteFile(name, []byte(content), 0o644))
}

var errDenied = errors.New("is not granted")

// tenants returns a store for the root base/www, in which each zone may use only its own directory.
func tenants(t *testing.T) (s *Store, base string) {
	base = t.TempDir()
	must(t, os.MkdirAll(base+"/www/a/state", 0o755))
	return New(Config{Roots: []string{base + "/www"}, Private: []string{base + "/www/a/state"}, Permit: func(zoneID, _, resolved string) error {
		if !filename.Within(resolved, base+"/www/"+zoneID) {
			return errDenied
		}
		return nil
	}}), base
}

func read(s *Store, zoneID, dir, name string) (string, error) {
	f, err := s.Open(zoneID, dir, name)
	if err != nil {
		return "", err
	}
	defer f.Close()
	content, err := io.ReadAll(f.Content())
	return string(content), err
}

// Each round builds a tree with random links, and requests random paths of it.
func TestNoPathLeavesTheDirectory(t *testing.T) {
	served := 0
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 0))
		s, base := tenants(t)
		dir := base + "/www/a/site"
		for _, name := range []string{"/f", "/www/f", "/www/a/f", "/www/b/f", "/www/a/site2/f", "/www/a/site/.env", "/www/a/site/.git/f"} {
			write(t, base+name, "secret "+name)
		}
		for _, name := range []string{"/f", "/d/f", "/d/d/f", "/.well-known/f"} {
			write(t, dir+name, "public")
		}
		join := func(segments string, most int) (path string) {
			all := strings.Split(segments, " ")
			for range 1 + random.IntN(most) {
				path += "/" + all[random.IntN(len(all))]
			}
			return path
		}
		for _, link := range []string{"/l", "/m", "/d/l", "/d/m", "/d/d/l"} {
			target := join(".. .. .. . d f l m b site site2", 4)[1:]
			switch random.IntN(5) {
			case 0:
				target = base + join("www a b f", 3)
			case 1, 2:
				target = join(".. .env .git .git .well-known l", 2)[1:]
			}
			must(t, os.Symlink(target, dir+link))
		}
		for range 400 {
			name := join("f f f d d l l m .. .  .env .git .well-known b site site2 \\ ..\\f \x00 "+base, 4)
			content, err := read(s, "a", dir, name)
			switch {
			case err == nil && content != "public":
				t.Fatalf("seed %d: %q has the content %q", seed, name, content)
			case err == nil:
				served++
			case !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, ErrIsDirectory):
				t.Fatalf("seed %d: %q: %v", seed, name, err)
			}
		}
	}
	if served < 200 {
		t.Errorf("only %d requests found a file", served)
	}
}

func TestLinksDoNotRevealDotfiles(t *testing.T) {
	s, base := tenants(t)
	dir := base + "/www/b"
	for _, name := range []string{"/.env", "/.git/d/f", "/d/.f", "/d/f", "/.well-known/f"} {
		write(t, dir+name, "text")
	}
	write(t, dir+"/.large", strings.Repeat("x", maxSmallFile+1))
	for link, target := range map[string]string{
		"env": ".env", "git": ".git", "twice": "env", "large": ".large", "d/up": "../git/d", "inner": "d/.f", "d/.well-known": "../.git",
		"known": ".well-known", "plain": "d/up/../../d/f",
	} {
		must(t, os.Symlink(target, dir+"/"+link))
	}
	for name, want := range map[string]error{
		"/env": fs.ErrNotExist, "/git": fs.ErrNotExist, "/git/d/f": fs.ErrNotExist, "/twice": fs.ErrNotExist, "/large": fs.ErrNotExist,
		"/d/up/f": fs.ErrNotExist, "/inner": fs.ErrNotExist, "/d/.well-known/d/f": fs.ErrNotExist, "/known/f": nil, "/plain": nil,
	} {
		if _, err := read(s, "b", dir, name); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", name, err, want)
		}
	}
}

func TestDirectoriesThatAZoneCannotUse(t *testing.T) {
	s, base := tenants(t)
	a := base + "/www/a"
	for _, name := range []string{"/outside/f", "/www/b/f", "/www/a/v1/f", "/www/a/.git/f", "/www/a/state/keys/f", "/wwwx/f"} {
		write(t, base+name, name)
	}
	for link, target := range map[string]string{"current": a + "/v1", "theirs": "../b", "out": "../../outside", "git": ".git", "loop": "loop"} {
		must(t, os.Symlink(target, a+"/"+link))
	}
	must(t, syscall.Mkfifo(a+"/pipe", 0o644))
	if _, err := read(s, "b", base+"/www/b", "/f"); err != nil { // a cached file must be refused too
		t.Fatal(err)
	}
	for dir, want := range map[string]error{
		a + "/v1": nil, a + "/current": nil, a + "/theirs": errDenied, base + "/www/b": errDenied, base + "/www/b/none": errDenied,
		a + "/out": ErrNotAllowed, base + "/outside": ErrNotAllowed, base + "/wwwx": ErrNotAllowed, base + "/none": ErrNotAllowed,
		a: ErrPrivate, a + "/state/keys": ErrPrivate, a + "/.git": ErrPrivate, a + "/git": ErrPrivate,
		a + "/none": ErrMissing, a + "/v1/f": ErrMissing, a + "/loop": ErrMissing, a + "/pipe": ErrMissing,
	} {
		for range 2 {
			if content, err := read(s, "a", dir, "/f"); !errors.Is(err, want) {
				t.Errorf("%s: got %q and %v, want %v", dir, content, err, want)
			}
		}
	}
	if err := New(Config{}).Check("a", a); !errors.Is(err, ErrNotAllowed) {
		t.Errorf("without roots: %v", err)
	}
}

func TestAPipeIsNotAFile(t *testing.T) {
	s, base := tenants(t)
	write(t, base+"/www/b/f", "")
	must(t, syscall.Mkfifo(base+"/www/b/pipe", 0o644))
	for _, name := range []string{"/pipe", "/pipe/f"} {
		if _, err := read(s, "b", base+"/www/b", name); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestChangesAreServedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, base := tenants(t)
		b := base + "/www/b"
		want := func(after, content string) {
			t.Helper()
			if got, _ := read(s, "b", b+"/current", "/f"); got != content {
				t.Errorf("after %s: got %.20q, want %.20q", after, got, content)
			}
		}
		large := strings.Repeat("x", maxSmallFile+1)
		write(t, b+"/v1/f", "one")
		write(t, b+"/v2/f", "two")
		must(t, os.Symlink("v1", b+"/current"))
		want("the start", "one")
		must(t, os.Symlink("v2", b+"/next"))
		must(t, os.Rename(b+"/next", b+"/current"))
		want("switching the link", "two")
		write(t, b+"/v2/f", large)
		want("growing", large)
		write(t, b+"/v2/f", "three")
		want("shrinking", "three")

		info, err := os.Stat(b + "/v2/f")
		must(t, err)
		write(t, b+"/v2/f", "THREE")
		must(t, os.Chtimes(b+"/v2/f", time.Time{}, info.ModTime()))
		time.Sleep(retention)
		synctest.Wait()
		want("a change with the same size and time", "THREE")
		must(t, os.Remove(b+"/v2/f"))
		want("removing", "")
	})
}

func TestMemoryForSmallFilesIsLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, base := tenants(t)
		content := strings.Repeat("x", maxSmallFile)
		write(t, base+"/www/b/f", content)
		for i := range 2 * maxCached / maxSmallFile {
			if got, err := read(s, "b", base+"/www/b", strings.Repeat("/", i+1)+"f"); got != content {
				t.Fatalf("got %d bytes and %v", len(got), err)
			}
		}
		if held := len(s.small) * maxSmallFile; held > maxCached || held < maxCached/2 {
			t.Errorf("the store holds %d bytes", held)
		}
	})
}

func TestLargeFilesStayOpenForTheNextRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, base := tenants(t)
		dir := base + "/www/b"
		first, second := "1"+strings.Repeat("x", maxSmallFile), "2"+strings.Repeat("x", maxSmallFile)
		write(t, dir+"/f", first)
		var files []File
		for range maxIdle + 1 {
			f, err := s.Open("b", dir, "/f")
			must(t, err)
			if content, _ := io.ReadAll(f.Content()); string(content) != first {
				t.Fatalf("a concurrent request read %d bytes", len(content))
			}
			files = append(files, f)
		}
		wantOpen := func(after string, want int) {
			t.Helper()
			open := 0
			for _, f := range files {
				if _, err := f.Disk.Stat(); err == nil {
					open++
				}
			}
			if open != want {
				t.Errorf("after %s: %d files are open, want %d", after, open, want)
			}
		}
		for _, f := range files {
			f.Close()
		}
		wantOpen("the requests", maxIdle)
		if got, err := read(s, "b", dir, "/f"); got != first {
			t.Errorf("the next request read %d bytes: %v", len(got), err)
		}
		if _, err := read(s, "a", dir, "/f"); !errors.Is(err, errDenied) {
			t.Errorf("another zone: got %v", err)
		}
		write(t, dir+"/next", second)
		must(t, os.Rename(dir+"/next", dir+"/f"))
		if got, _ := read(s, "b", dir, "/f"); got != second {
			t.Errorf("after a replacement: got %.5q", got)
		}
		time.Sleep(retention)
		synctest.Wait()
		wantOpen("the retention", 0)
	})
}

func TestLinksLeadOnlyToListedDirectories(t *testing.T) {
	s, base := tenants(t)
	a := base + "/www/a"
	for _, name := range []string{"/a/v1/f", "/a/v1/.env", "/a/shared/up/f", "/a/shared/.env", "/a/private/f", "/b/f"} {
		write(t, base+"/www"+name, name)
	}
	for link, target := range map[string]string{
		"/current": "v1", "/v1/own": a + "/current/f", "/v1/around": "../v1/f", "/v1/env": a + "/v1/.env", "/v1/loop": a + "/v1/loop",
		"/v1/up": "../shared/up", "/v1/key": a + "/shared/.env", "/v1/private": a + "/private", "/v1/theirs": base + "/www/b",
		"/shared/up/back": a + "/v1", "/shared/up/out": "../../private",
	} {
		must(t, os.Symlink(target, a+link))
	}
	const missing, refused = "missing", "refused"
	lists := Site{"a", a + "/current", []string{a + "/shared", base + "/www/b"}}
	get := func(site Site, name string) string {
		f, err := Open(s, site, name)
		if _, ok := errors.AsType[*LinkError](err); ok {
			return refused
		}
		if errors.Is(err, fs.ErrNotExist) {
			return missing
		}
		must(t, err)
		return string(f.Data)
	}
	for name, want := range map[string][2]string{
		"/own": {"/a/v1/f", "/a/v1/f"}, "/around": {"/a/v1/f", "/a/v1/f"}, "/env": {missing, missing}, "/loop": {missing, missing},
		"/up/f": {"/a/shared/up/f", refused}, "/up/back/f": {"/a/v1/f", refused}, "/up/none": {missing, refused}, "/key": {missing, refused},
		"/up/out/f": {refused, refused}, "/private/f": {refused, refused}, "/theirs/f": {refused, refused},
	} {
		// The second site must not get what the first has left in memory.
		if got := [2]string{get(lists, name), get(Site{ZoneID: "a", Directory: lists.Directory}, name)}; got != want {
			t.Errorf("%s, with and without the list: got %q, want %q", name, got, want)
		}
	}
}

func TestHashedAssetNames(t *testing.T) {
	for want, names := range map[bool]string{
		true: `/assets/Orders-Ds7jF-d9.js /assets/index-abcdefgh.css /static/js/787.28cb0dcd.chunk.js /_nuxt/Bx1_abcd.js
			/main.0123456789abcdef.js /media/inter.3f9a2c.woff2 /app-Ds7jF-d9.wasm /chunk-ABCD2345.js`,
		false: `/settings.js /assets/tracking.js /js/bootstrap-carousel.js /photo-1024x768.jpg /report-20240101.pdf /app.js
			/page-Ds7jF-d9.html /assets/index-Ds7jF-d9.js.map /view.3f9a2c.php /media/logo.3f9a2c.svg
			/IMG_4821.jpg /assets/DSC01234.jpg /INV-0042.pdf /payroll-FY2026Q3.xlsx /userList.json /facade.jpg`,
	} {
		for name := range strings.FieldsSeq(names) {
			if isHashedAsset(name) != want {
				t.Errorf("%s: got %t", name, !want)
			}
		}
	}
}

func TestMemoIsLimited(t *testing.T) {
	var m memo[int, int]
	calls := 0
	for i := range 2 * (maxResults + 10) {
		got, _ := m.get(i/2, func() (int, error) { calls++; return i / 2, nil })
		if got != i/2 {
			t.Fatalf("key %d has the result %d", i/2, got)
		}
	}
	if calls != maxResults+10 || len(m.results) != maxResults {
		t.Errorf("the memo made %d calls, and holds %d results", calls, len(m.results))
	}
}
