package filesample

import (
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/sys/filename"
)

// Kind determines how a file may be tested.
type Kind int

// The kinds of file.
const (
	// Data is any file of no other kind, such as a database, a log or a document.
	Data Kind = iota
	// Asset is a page, or a file that a build makes for its pages.
	Asset
	// Script is a program for the server, or a copy of one. It must not be requested from a server:
	// Apache's AddHandler and nginx's "location ~ \.php" run even config.php.bak.
	Script
	// Doubtful is a file that some servers run and others send, such as install.sh. It must not be
	// requested from a server either, so only the user knows whether it is private.
	Doubtful
)

var (
	assetExtensions    = strings.Fields("html htm css js mjs map wasm webmanifest png jpg jpeg gif svg webp avif ico woff woff2 ttf otf eot")
	scriptExtensions   = strings.Fields("cgi fcgi scgi wsgi asp aspx ashx asmx cshtml jsp jspx cfm cfc")
	doubtfulExtensions = strings.Fields("phar pht pl plx py rb sh lua tcl shtml shtm")
)

func kindOf(name string, entry fs.DirEntry) Kind {
	name = strings.ToLower(name)
	// An editor's copy has a name such as config.php~ or config.php_old.
	_, suffix, _ := strings.Cut(path.Base(name), ".")
	extensions := strings.FieldsFunc(suffix, func(c rune) bool { return strings.ContainsRune(".~#_- ", c) })
	isScript := slices.ContainsFunc(extensions, func(e string) bool { return filename.IsPHP("."+e) || slices.Contains(scriptExtensions, e) })
	mayRun := slices.ContainsFunc(extensions, func(e string) bool { return slices.Contains(doubtfulExtensions, e) })
	// A precompressed copy is like its file.
	plain := strings.TrimSuffix(strings.TrimSuffix(strings.TrimSuffix(name, ".gz"), ".br"), ".zst")
	isAsset := slices.Contains(assetExtensions, strings.TrimPrefix(path.Ext(plain), "."))
	switch {
	case isScript && !isAsset: // mode.php.js is for browsers
		return Script
	case isScript, mayRun, strings.Contains(name, ".php"), strings.Contains(name, "cgi-bin/"):
		return Doubtful
	case suffix == "" && mayBeExecutable(entry):
		return Doubtful
	case isAsset:
		return Asset
	}
	return Data
}

func mayBeExecutable(entry fs.DirEntry) bool {
	info, err := entry.Info()
	return err != nil || info.Mode().Perm()&0o111 != 0
}
