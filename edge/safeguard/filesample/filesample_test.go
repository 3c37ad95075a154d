package filesample

import (
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

func listerOf(names ...string) Lister {
	tree := fstest.MapFS{}
	for _, name := range names {
		name, executable := strings.CutSuffix(name, "*")
		tree[name] = &fstest.MapFile{}
		if executable {
			tree[name].Mode = 0o755
		}
	}
	return func(name string, limit int) []fs.DirEntry {
		entries, _ := tree.ReadDir(path.Clean("." + name))
		return entries[:min(len(entries), limit)]
	}
}

func TestOneFileOfEachDirectoryAndExtensionComesFirst(t *testing.T) {
	s := Take(listerOf("css/a.css", "css/b.css", "css/print/c.css", "data/app.sqlite", "data/.htaccess", ".git/config", "a.json", "b.json"), "/")
	want := []File{{"/a.json", Data, false}, {"/data/app.sqlite", Data, false}, {"/css/a.css", Asset, false}, {"/b.json", Data, false}, {"/css/print/c.css", Asset, false}, {"/css/b.css", Asset, true}}
	if !slices.Equal(s.Files, want) || s.Htaccess != "/data/.htaccess" || s.Partial {
		t.Errorf("got %+v", s)
	}
}

func TestWhatAServerMayRunIsNeverRequested(t *testing.T) {
	for _, name := range strings.Fields("a.php A.PHP a.phtml a.php.bak a.php~ a.php_old a.cgi a.aspx") {
		if got := Take(listerOf(name), "/").Files; len(got) != 1 || got[0].Kind != Script {
			t.Errorf("%s: got %+v", name, got)
		}
	}
	for _, name := range strings.Fields("a.php.jpg a.php/b.txt a.phps a.phar a.pl a.py.txt a.shtml cgi-bin/a.txt run*") {
		if got := Take(listerOf(name), "/").Files; len(got) != 1 || got[0].Kind != Doubtful {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestLargeDirectoryHidesNoOther(t *testing.T) {
	names := []string{"var/logs/app.log"}
	for i := range maxListed + 1 {
		names = append(names, fmt.Sprintf("uploads/%d.%[1]d", i))
	}
	s := Take(listerOf(names...), "/")
	if len(s.Files) != maxFiles || !s.Partial || !slices.Contains(s.Files[:10], File{"/var/logs/app.log", Data, false}) {
		t.Errorf("got %d files, starting with %v", len(s.Files), s.Files[:10])
	}
}

func TestLoopOfDirectoriesEnds(t *testing.T) {
	top, read := listerOf("a/x", "b/x"), 0
	s := Take(func(_ string, limit int) []fs.DirEntry {
		read++
		return top("/", limit)
	}, "/")
	if read != maxDirectories || !s.Partial {
		t.Errorf("read %d directories: %+v", read, s)
	}
}
