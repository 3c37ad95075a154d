package sitecmd

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"runtime/debug"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/siteverify"
)

const siteVerifyHelp = `Send the distinct GET and HEAD requests of an access log to the old web server and to a node that
serves the site, and group the differences by cause. Pages that would become public come first.
Publish the site before you run this. The command changes nothing in Guardyn.

A sample of the site's files is tested too, because private files are rarely in a log. They must be
on this machine. Without a token, name their directories with --files.

Logs can come from nginx, Apache, Caddy, Traefik or Docker, or list URLs, and can be gzipped.
- reads standard input. Both servers get HOST in the Host header and as the TLS server name.

Each request reaches the application twice, or up to about ten times if the responses differ. URLs
that seem to hold a token or an email address are skipped and counted. Use --skip for any other GET
that changes something.

The exit code is 1 if there is a difference, or if the comparison is incomplete. Differences that
follow from how nodes work, such as 308 for 301, are expected, and are only explained.`

// siteVerifyFlags holds the flags that need parsing after the command line has been read.
type siteVerifyFlags struct {
	old, node, skip, ca  string
	logs, headers, files []string
}

func (a *Commands) siteVerifyCommand() *cobra.Command {
	var o siteverify.Options
	var f siteVerifyFlags
	cmd := a.JSONFlag(&cobra.Command{
		Use:   "verify HOST --against ADDRESS --node ADDRESS --log FILE...",
		Short: "Compare a site with the web server that it replaces, on the requests of an access log",
		Long:  siteVerifyHelp,
		Example: `  gdn site verify www.example.com --against 127.0.0.1:80 --node 127.0.0.1:8080 --log /var/log/nginx/access.log*
  gdn site verify www.example.com --against https://192.0.2.10 --node https://192.0.2.20 --log access.log.gz --sample 20`,
		Args: cmdutil.Args(1, -1),
		RunE: func(cmd *cobra.Command, args []string) error {
			host, err := parseSiteHost(cmd, args[0])
			if err != nil {
				return err
			}
			if host.IsWildcard() {
				return cmdutil.Usagef(cmd, "give one of the names that the wildcard covers")
			}
			o.Host = host.String()
			f.logs = append(f.logs, args[1:]...) // a shell expands --log access.log* to several arguments
			if err := f.parse(&optionInput{Commands: a, cmd: cmd}, &o); err != nil {
				return err
			}
			return a.verifySite(cmd.Context(), f.logs, o)
		},
	})
	flags := cmd.Flags()
	flags.StringVar(&f.old, "against", "", "the `ADDRESS` of the old server, as HOST:PORT or https://HOST[:PORT]")
	flags.StringVar(&f.node, "node", "", "the `ADDRESS` of a node, in the same form")
	flags.StringArrayVar(&f.logs, "log", nil, "the old server's access log `FILE`; further files can follow")
	flags.StringArrayVar(&f.headers, "header", nil, "also compare each request with this header, as `'NAME: VALUE'`; @FILE reads it from a file; repeatable")
	flags.StringArrayVar(&f.files, "files", nil, "test the files that the node serves from `[PREFIX=]DIR`, instead of looking up the site's directories; repeatable")
	flags.StringVar(&f.skip, "skip", "", "do not send the requests whose path and query match this `PATTERN` (RE2)")
	flags.BoolVar(&o.SendSecrets, "send-secrets", false, "also send URLs that seem to hold a secret; this can repeat a visitor's action")
	flags.IntVar(&o.Sample, "sample", 0, "send only `N` requests for each directory, extension and logged status; 0 means all")
	flags.StringSliceVar(&o.Ignore, "ignore", nil, "treat the differences in these headers, or with these codes, as expected (`NAMES`)")
	flags.IntVar(&o.Rate, "rate", 50, "send at most `N` requests per second to each server; 0 means no limit")
	flags.Var(cmdutil.DurationFlag(&o.Timeout, 10*time.Second), "timeout", "how long to wait for each response")
	flags.StringVar(&f.ca, "server-ca", "", "also trust the certificates in `FILE` for both servers")
	flags.BoolVar(&o.Insecure, "insecure", false, "accept any certificate from both servers")
	return cmd
}

func (f *siteVerifyFlags) parse(in *optionInput, o *siteverify.Options) (err error) {
	cmd := in.cmd
	switch {
	case f.old == "" || f.node == "" || len(f.logs) == 0:
		return cmdutil.Usagef(cmd, "--against, --node and --log are required; name the old server, a node that serves the site, and the old server's access log")
	case o.Rate < 0 || o.Sample < 0:
		return cmdutil.Usagef(cmd, "--rate and --sample must not be negative")
	case o.Timeout <= 0:
		return cmdutil.Usagef(cmd, "--timeout must be positive")
	case slices.Contains(o.Ignore, siteverify.Public) || slices.Contains(o.Ignore, ""):
		return cmdutil.Usagef(cmd, "--ignore takes a header's name or a code other than %s; use --skip for pages that are meant to become public", siteverify.Public)
	}
	if o.Old, err = serverAddress(cmd, "against", f.old); err != nil {
		return err
	}
	if o.Node, err = serverAddress(cmd, "node", f.node); err != nil {
		return err
	}
	if *o.Old == *o.Node {
		return cmdutil.Usagef(cmd, "--against and --node are the same server")
	}
	if f.skip != "" {
		if o.Skip, err = regexp.Compile(f.skip); err != nil {
			return cmdutil.Usagef(cmd, "--skip: %v", err)
		}
	}
	o.Header = http.Header{}
	for _, text := range f.headers {
		name, value, err := in.header(text)
		if err != nil {
			return fmt.Errorf("--header: %w", err)
		}
		o.Header.Add(name, value)
	}
	for _, text := range f.files {
		d := siteverify.ParseDirectory(text)
		if info, err := os.Stat(d.Path); err != nil || !info.IsDir() {
			return cmdutil.Usagef(cmd, "--files: %q is not a directory on this machine", d.Path)
		}
		o.Directories = append(o.Directories, d)
	}
	if f.ca != "" {
		o.Roots, err = systemRootsWith(f.ca)
	}
	return err
}

func serverAddress(cmd *cobra.Command, flag, text string) (*url.URL, error) {
	address, err := siteverify.ParseAddress(text)
	if err != nil {
		return nil, cmdutil.Usagef(cmd, "--%s: %v", flag, err)
	}
	return address, nil
}

func systemRootsWith(path string) (*x509.CertPool, error) {
	pem, err := cmdutil.ReadCA(path)
	if err != nil {
		return nil, err
	}
	roots, err := x509.SystemCertPool()
	if err != nil { // a system without certificates can still use the file's
		roots = x509.NewCertPool()
	}
	roots.AppendCertsFromPEM([]byte(pem))
	return roots, nil
}

func (a *Commands) verifySite(ctx context.Context, paths []string, o siteverify.Options) error {
	progress := &logProgress{Commands: a, line: a.NewProgressLine(), noted: time.Now()}
	var logs []siteverify.Log
	for _, path := range paths {
		if path == "-" {
			logs, progress.unsized = append(logs, siteverify.Log{Name: "standard input", Reader: a.Stdin}), true
			continue
		}
		file, err := os.Open(path)
		if err != nil {
			return err
		}
		defer file.Close()
		logs = append(logs, siteverify.Log{Name: path, Reader: file})
		progress.add(file)
	}
	var lookupErr error
	if o.Directories == nil {
		o.Directories, lookupErr = a.siteDirectories(ctx, &o)
	}
	o.Progress = progress.show
	// The set of distinct requests is most of the heap, and holds no pointers, so collections are cheap.
	defer debug.SetGCPercent(debug.SetGCPercent(50))
	report, err := siteverify.Run(ctx, logs, o)
	progress.line.Done()
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
		return cmdutil.Hint(err, "upload the old certificate with gdn tls add, name a private CA with --server-ca, or use --insecure")
	}
	if _, unreachable := errors.AsType[net.Error](err); unreachable {
		return cmdutil.Hint(err, "start that server, or correct its address in --against or --node")
	}
	if report == nil {
		return err
	}
	if lookupErr != nil {
		const format = "no file was tested, because the site could not be looked up (%v); if it serves a directory, name that with --files"
		report.Warnings = append(report.Warnings, fmt.Sprintf(format, lookupErr))
	}
	if printErr := a.printSiteVerification(report); err != nil || printErr != nil {
		return errors.Join(err, printErr)
	}
	return siteVerdict(report)
}

// pipelineProgressEvery is the time between the lines of progress if standard error is no terminal.
const pipelineProgressEvery = 30 * time.Second

// logProgress shows how far a verification has come.
type logProgress struct {
	*Commands
	line  *cmdutil.ProgressLine
	noted time.Time

	files   []*os.File
	size    int64
	unsized bool // some log is a pipe
}

func (p *logProgress) add(file *os.File) {
	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() {
		p.unsized = true
		return
	}
	p.files, p.size = append(p.files, file), p.size+info.Size()
}

func (p *logProgress) show(r *siteverify.Report) {
	every := pipelineProgressEvery
	if p.StderrIsTerminal {
		every = cmdutil.ProgressEvery
	}
	if time.Since(p.noted) < every {
		return
	}
	p.noted = time.Now()
	text := fmt.Sprintf("%d lines read%s, %d requests compared, %d differ", r.Lines, p.share(), r.Requests, r.Requests-r.Matched)
	if p.StderrIsTerminal {
		p.line.Show("%s", text)
	} else {
		p.Notef("%s\n", text)
	}
}

// share returns the part of the logs that has been read, or "" if their size is unknown.
func (p *logProgress) share() string {
	if p.unsized || p.size == 0 {
		return ""
	}
	var read int64
	for _, file := range p.files {
		offset, _ := file.Seek(0, io.SeekCurrent) // a regular file has an offset
		read += offset
	}
	return fmt.Sprintf(" (%d%%)", min(100*read/p.size, 100))
}
