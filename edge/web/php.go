package web

import (
	"errors"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/edge/decision"
	"github.com/guardyn-edge/guardyn/edge/http/originclient"
	"github.com/guardyn-edge/guardyn/edge/phproot"
	"github.com/guardyn-edge/guardyn/edge/sites"
	"github.com/guardyn-edge/guardyn/internal/syntax/requesttarget"
	"github.com/guardyn-edge/guardyn/internal/sys/filename"
	"github.com/guardyn-edge/guardyn/internal/sys/staticfiles"
	"github.com/guardyn-edge/guardyn/protocol/problem"
)

// phpRequest is what a request means in its PHP application.
type phpRequest struct {
	phproot.Result
	err    error
	script originclient.Script // set by prepareScript
}

// resolvePHP reads the disk once for each request, so that it gets what its authentication was chosen for.
func (x *exchange) resolvePHP() *phpRequest {
	if x.php == nil {
		path := strings.TrimPrefix(x.rule.Path, x.decision.Prefix)
		result, err := phproot.Resolve(x.server.config.Files, x.zone.Config.ID, decision.PHP(&x.decision), path, x.wantsIndexPage)
		x.php = &phpRequest{Result: result, err: err}
	}
	return x.php
}

// wantsIndexPage reports whether a request for a directory gets the page name instead of the application.
func (x *exchange) wantsIndexPage(name string) bool {
	if x.r.Method != http.MethodGet && x.r.Method != http.MethodHead { // such as the page's own form
		return false
	}
	// Without a final slash, the path may be a route. Browsers would remember a redirect to the page.
	if !strings.HasSuffix(x.rule.Path, "/") && !decision.VisitsDirectory(&x.rule) {
		return false
	}
	f, err := staticfiles.Open(x.server.config.Files, x.fileSite(), name)
	if err != nil {
		return false
	}
	defer f.Close()
	if phproot.IsPlaceholder(f) {
		return false
	}
	// The directory must not open a page that this client would not get by its own name.
	path := x.decision.Prefix + requesttarget.SpellPath(name)
	d, r, err := x.decideOther(requesttarget.Join(path, x.rule.Query))
	if err != nil || d.Outcome != decision.Forward || d.Fixed != nil {
		return false
	}
	isSameFile := r.Path == path && decision.SamePHP(d, &x.decision)
	return isSameFile && hasPassed(x.decision.Auth, d.Auth)
}

// servePHP responds from the root of a PHP application. It returns false, having sent nothing, if a
// script must run.
func (x *exchange) servePHP() bool {
	if x.repetition != nil {
		x.repetition.forwarded = time.Now()
	}
	switch found := x.resolvePHP(); {
	case found.err != nil:
		x.phpFileFailed(found.err)
	case found.Kind == phproot.Refused:
		x.refusePHPFile()
	case found.LacksSlash && !decision.VisitsDirectory(&x.rule): // a rule may remove the slash
		x.redirectToDirectory()
	case found.Kind == phproot.File:
		x.sendPHPFile()
	default:
		x.prepareScript()
		return false
	}
	return true
}

func (x *exchange) prepareScript() {
	found := x.php
	found.script = originclient.Script{
		Root: found.Root, Name: found.Name, PathInfo: found.PathInfo,
		Prefix: requesttarget.Decode(x.decision.Prefix), RequestURI: x.rule.Original, Server: x.localAddr(),
	}
	if peer, err := netip.ParseAddrPort(x.r.RemoteAddr); err == nil && x.rule.Client == x.peer {
		found.script.ClientPort = peer.Port()
	}
	for _, rule := range x.decision.Auth {
		if rule.Action == sites.ActionBasicAuth {
			found.script.User = rule.Parameters.Name
		}
	}
	// FastCGI cannot switch protocols.
	delete(x.rule.Header, "Upgrade")
	delete(x.rule.Header, "Connection")
	if x.decision.Prefix != "" {
		delete(x.rule.Header, sites.PrefixHeader) // SCRIPT_NAME has it, and a framework would add both
	}
}

// localAddr returns the address to which the client has connected. A node's own requests come over loopback.
func (x *exchange) localAddr() netip.Addr {
	var local net.Addr
	if stream, isQUIC := x.w.ResponseWriter.(*http3Writer); isQUIC {
		local = stream.conn.established.LocalAddr()
	} else if x.w.client != nil {
		local = x.w.client.NetConn().LocalAddr()
	}
	if a, ok := local.(interface{ AddrPort() netip.AddrPort }); ok {
		return a.AddrPort().Addr().Unmap().WithZone("")
	}
	return netip.AddrFrom4([4]byte{127, 0, 0, 1})
}

func (x *exchange) sendPHPFile() {
	if x.r.Method != http.MethodGet && x.r.Method != http.MethodHead {
		x.refuseWriteToFile()
		return
	}
	f, err := staticfiles.Open(x.server.config.Files, x.fileSite(), x.php.Name)
	if err != nil {
		x.phpFileFailed(err)
		return
	}
	defer f.Close()
	if x.php.IsIndex { // the page brings its own response headers
		x.decision.RespondAs(x.decision.Prefix + requesttarget.SpellPath(x.php.Name))
	}
	x.sendFile(f)
}

func (x *exchange) phpFileFailed(err error) {
	link, isLink := errors.AsType[*staticfiles.LinkError](err)
	isListed := phproot.Listed(decision.PHP(&x.decision), x.php.Name)
	switch {
	case isLink && isListed:
		x.noteRefusedLink(link, x.php.Name)
	case errors.Is(err, fs.ErrPermission) && !isListed:
		err = fs.ErrNotExist // the node need not be able to read a private directory
	}
	x.fileFailed(err)
}

// refusePHPFile tells only the site's owner why a file is not served.
func (x *exchange) refusePHPFile() {
	found := x.php
	x.fail(http.StatusNotFound, noSuchFile)
	x.log.refusal = found.Name + " " + found.Reason
	if found.Fix == "" {
		return
	}
	x.log.refusal += "; " + found.Fix
	if x.requestsOwnAsset(found.Name) {
		x.board().Failed(string(x.zone.Config.ID), x.directoryFailure(problem.PHPFileRefused, x.log.refusal))
	}
}

// requestsOwnAsset reports whether one of the site's pages is loading a script, style, font or image.
// Scanners request private files all day, and that must not produce advice to publish them.
func (x *exchange) requestsOwnAsset(name string) bool {
	page, err := url.Parse(x.r.Header.Get("Referer"))
	if err != nil || !sameHost(page.Host, x.r.Host) || x.acceptsPage() {
		return false
	}
	media := staticfiles.TypeOf(name)
	for _, prefix := range []string{"text/javascript", "text/css", "font/", "image/"} {
		if strings.HasPrefix(media, prefix) {
			return true
		}
	}
	// Scanners often send a Referer when they look for a script, but not the header of a browser.
	return filename.IsPHP(name) && x.r.Header.Get("Sec-Fetch-Site") == "same-origin"
}

// logStderr logs the warnings and errors of the script that has run.
func (x *exchange) logStderr(call *originclient.Call) {
	if text := originclient.Stderr(call); len(text) > 0 {
		x.warn("PHP reported an error", "set error_log in PHP's settings to record every message",
			slog.String("script", x.php.Root+x.php.Name), slog.String("stderr", strings.TrimSpace(string(text))))
	}
}
