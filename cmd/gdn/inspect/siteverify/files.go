package siteverify

import (
	"context"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/accesslog"
	"github.com/guardyn-edge/guardyn/edge/safeguard/filesample"
	"github.com/guardyn-edge/guardyn/internal/syntax/requesttarget"
	"github.com/guardyn-edge/guardyn/internal/sys/filename"
	"github.com/guardyn-edge/guardyn/internal/sys/staticfiles"
)

// Directory is a directory on this machine whose files the node serves.
type Directory struct {
	// The file Path/a.txt has the URL Prefix/a.txt.
	Prefix, Path string
	// Except lists the longer prefixes that have another backend.
	Except []string
}

func (d *Directory) list(name string, limit int) []fs.DirEntry {
	// The final dot makes the call fail, and not wait, for a link to a named pipe.
	dir, err := os.Open(d.Path + name + ".")
	if err != nil {
		return nil
	}
	defer dir.Close()
	entries, _ := dir.ReadDir(limit) // it returns the entries before an error
	return entries
}

// testFiles starts a test for each file in a sample of d.
func (v *verification) testFiles(ctx context.Context, d *Directory, running *errgroup.Group) {
	sample := filesample.Take(d.list, "/")
	v.update(func(r *Report) { r.Warnings = append(r.Warnings, d.warnings(sample)...) })
	var scripts []string
	for _, f := range sample.Files {
		target := d.Prefix + requesttarget.SpellPath(f.Path())
		// The node may forward these, and the origin would run a script.
		mayBeForwarded := filename.IsPHP(f.Name) || slices.ContainsFunc(d.Except, func(prefix string) bool { return filename.Within(target, prefix) })
		switch {
		case mayBeForwarded, v.skips(target), ctx.Err() != nil:
		case f.Kind == filesample.Doubtful: // a node that lacks the file may forward the request too
			scripts = append(scripts, showURL(target))
		default:
			running.Go(func() error { return v.testFile(ctx, f.Kind, target) })
		}
	}
	if scripts != nil {
		v.update(func(r *Report) {
			r.Warnings = append(r.Warnings, filesample.Warning(filesample.DoubtfulScripts, scripts))
		})
	}
}

func (d *Directory) warnings(sample filesample.Sample) (all []string) {
	if len(d.list("/", 1)) == 0 {
		all = append(all, "no file of "+printable(d.Path)+" was tested, because it is empty or cannot be read here; run this on a node, or name a copy with --files")
	}
	if sample.Partial {
		all = append(all, "the sample covers only a part of "+printable(d.Path)+"; test its subdirectories with --files PREFIX=DIR")
	}
	if sample.Htaccess != "" {
		all = append(all, staticfiles.HtaccessWarning(printable(filepath.Join(d.Path, sample.Htaccess))))
	}
	return all
}

// testFile records whether the node serves a file that the old server does not. Other differences do
// not matter, because no visitor is known to use the file.
func (v *verification) testFile(ctx context.Context, kind filesample.Kind, target string) error {
	r := newRequest(http.MethodGet, target, "")
	got := result{old: new(response), now: v.node.fetch(ctx, r)}
	switch status := got.now.status; {
	case got.now.err != nil, status == http.StatusTooManyRequests, status >= http.StatusInternalServerError:
		got.findings = []finding{{code: Unanswered, message: "the node did not send a file", old: notRequested, now: got.now.describe()}}
	case !isSuccess(status), got.now.resembles(v.node.missing, r.method): // the file stays private
	case kind == filesample.Script:
		got.findings = []finding{{code: Public, message: "the node serves the source of a script", old: notRequested, now: got.now.describe()}}
	default:
		got = v.compare(ctx, r)
		got.findings = slices.DeleteFunc(got.findings, func(f finding) bool { return f.code != Public && f.code != Unanswered })
		if len(got.findings) == 0 && got.old.status >= http.StatusInternalServerError {
			got.findings = []finding{{code: Unanswered, message: "the old server fails for a file", old: got.old.describe(), now: got.now.describe()}}
		}
	}
	if ctx.Err() != nil {
		return nil // the responses were cut short, and Run reports why
	}
	v.update(func(report *Report) {
		report.Files++
		v.addFindings(report, &accesslog.Entry{Method: r.method, Target: target}, got.findings)
	})
	return v.checkServers(got)
}

const notRequested = "not requested"

// ParseDirectory reads DIR or PREFIX=DIR.
func ParseDirectory(text string) Directory {
	prefix, path, found := strings.Cut(text, "=")
	if !found || !strings.HasPrefix(prefix, "/") {
		return Directory{Path: text}
	}
	return Directory{Prefix: requesttarget.SpellPath(strings.TrimRight(prefix, "/")), Path: path}
}
