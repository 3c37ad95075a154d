package web

import (
	"io"
	"log/slog"
	"net/http"
	"strconv"

	"github.com/guardyn-edge/guardyn/edge/decision"
	"github.com/guardyn-edge/guardyn/internal/sys/staticfiles"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/balancer"
)

const htmlType = "text/html; charset=utf-8"

// sendErrorPage sends the site's page for status, or else the zone's. It reports whether there is one.
func (x *exchange) sendErrorPage(status int) bool {
	if x.zone == nil {
		return false
	}
	key := strconv.Itoa(status)
	page, ok := x.zone.Config.Settings.ErrorPages[key]
	if site := decision.SiteOf(x.zone, x.rule.Host); site != nil {
		own, hasOwn := site.Config.ErrorPages[key]
		switch {
		case site.Config.Files != nil && balancer.IsErrorFile(own):
			if x.sendErrorFile(status, site.Config.Files, own) {
				return true
			}
		case hasOwn:
			page, ok = own, true
		}
	}
	if ok {
		x.answer(status, htmlType, page)
	}
	return ok
}

// sendErrorFile returns false, having sent nothing, if it cannot open the file.
func (x *exchange) sendErrorFile(status int, files *zone.Files, name string) bool {
	f, err := staticfiles.Open(x.server.config.Files, siteOfFiles(x.zone, files), name)
	if err != nil {
		x.warn("a site's error page cannot be read", "add the file to the site's directory, or correct --error-page",
			slog.String("file", files.Directory+name), slog.String("error", err.Error()))
		return false
	}
	defer f.Close()
	// The error may be a refusal, so no authentication counts. A page without its includes is better than none.
	f, _ = x.expandIncludes(f, "", nil)
	if !x.writeHead(status, htmlType, noStore, f.Size) {
		return true
	}
	if n, _ := io.Copy(x.w, staticfiles.Reader(f)); n < f.Size {
		panic(http.ErrAbortHandler) // the client has left, or the file has shrunk
	}
	return true
}
