package console

import (
	"bytes"
	"context"
	"crypto/subtle"
	"errors"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/a-h/templ"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/console/form"
	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

const (
	maxPublicForm = 16 << 10
	// A form above maxSmallForm is an upload. Each user can have one in flight.
	maxSmallForm = 1 << 20
	maxForm      = 16 << 20
	maxUploads   = 4
	// pageTimeout matches the API's timeout for requests that build the whole configuration.
	pageTimeout = 5 * time.Minute
)

// request is the state of one page view.
type request struct {
	*http.Request
	server *server
	w      http.ResponseWriter
	ctx    context.Context
	query  url.Values

	// These fields are zero on public pages.
	secret     string
	user       model.Principal
	workspaces []access.SessionWorkspace
	api        *client.Client

	// route and zone are set only once the user is admitted, so that a hidden page leaves no trace.
	route  route
	zone   string
	viewed *client.Workspace // of the zone, if an operator only reads it; see viewRoutes
	notice string            // confirms the previous request
	failed *client.Error     // of a button that has no form to show it in

	status  zoneStatus     // of the zone; page sets it before it renders its content
	freeze  *client.Freeze // see frozen
	invited bool           // the user has an invitation to answer
	// choices holds the workspaces that a filter offers; see loadWorkspaceChoices.
	choices *client.Page[client.Workspace]
	// requested is the review request whose edits the page publishes, or nil.
	requested *client.Review
	// preselected is nil unless the review leaves zones out by default.
	preselected *preselection
	// publication belongs to the page's form that can publish its edit. It is nil without one.
	publication *publication
	// hasOwnHeader leaves out the header of the zone; see pageOfSite.
	hasOwnHeader bool
}

// problem returns an error for the user in the form that the API uses.
func problem(status int, detail string) *client.Error {
	return &client.Error{Status: status, Detail: detail}
}

var (
	errNoPage    = problem(http.StatusNotFound, "This page does not exist, or your account cannot see it.")
	errForbidden = problem(http.StatusForbidden, "Your role or token does not allow this. Ask an admin of the workspace.")
	errForged    = problem(http.StatusForbidden, "The form came from another site, session or workspace. Reload the page and try again.")
	errConflict  = problem(http.StatusPreconditionFailed, "Someone else changed this after you opened it. Nothing was overwritten.")
	errBusy      = problem(http.StatusServiceUnavailable, "Other uploads are in progress. Try again in a moment.")

	errAdminPublishOff = problem(http.StatusForbidden, "The admins of this workspace cannot publish. An operator can turn that on.")
)

func (s *server) serve(w http.ResponseWriter, in *http.Request, rt route) {
	r := &request{Request: in, server: s, w: w, ctx: in.Context(), query: in.URL.Query()}
	if err := r.run(rt); err != nil && r.ctx.Err() == nil && !r.openedElsewhere(rt, err) {
		r.fail(err)
	}
}

func (r *request) run(rt route) error {
	need := rt.access(r.Method)
	if need != public {
		if err := r.authenticate(); err != nil {
			return err
		}
		_ = http.NewResponseController(r.w).SetWriteDeadline(time.Now().Add(pageTimeout))
	}
	if !r.can(need) {
		return r.refusal(need)
	}
	r.route, r.zone = rt, r.PathValue("zone")
	if r.Method != http.MethodPost {
		return rt.serve(r)
	}
	if r.server.sameOrigin.Check(r.Request) != nil {
		return errForged
	}
	if need != public && (r.ContentLength < 0 || r.ContentLength > maxSmallForm) {
		if _, busy := r.server.uploading.LoadOrStore(r.user.UserID, true); busy {
			return errBusy
		}
		defer r.server.uploading.Delete(r.user.UserID)
		select {
		case r.server.uploads <- struct{}{}:
			defer func() { <-r.server.uploads }()
		default:
			return errBusy
		}
		_ = http.NewResponseController(r.w).SetReadDeadline(time.Now().Add(pageTimeout))
	}
	if err := r.readForm(pick[int64](need == public, maxPublicForm, maxForm)); err != nil {
		return err
	}
	if need != public && subtle.ConstantTimeCompare([]byte(r.PostForm.Get("csrf")), []byte(r.csrf())) != 1 {
		return errForged
	}
	return rt.serve(r)
}

func (r *request) authenticate() (err error) {
	r.secret = r.cookie(sessionCookie)
	if r.user, err = r.server.sessions.Authenticate(r.ctx, r.secret); err != nil {
		return err
	}
	if r.workspaces, err = r.server.sessions.Workspaces(r.ctx, r.user); err != nil {
		return err
	}
	r.api, err = client.New("http://in-process.invalid", r.secret, &http.Client{Transport: inProcess{r.server.api, r.RemoteAddr}})
	return err
}

// csrf returns the token that forms must carry. It includes the workspace, so that a form in an old
// tab cannot act on the workspace that the session has since switched to.
func (r *request) csrf() string { return fingerprint("csrf", r.secret, r.user.Workspace) }

func (r *request) readForm(limit int64) error {
	r.Body = http.MaxBytesReader(r.w, r.Body, limit)
	err := r.ParseForm()
	if err == nil {
		err = r.ParseMultipartForm(limit)
	}
	if _, large := errors.AsType[*http.MaxBytesError](err); large {
		return problem(http.StatusRequestEntityTooLarge, "The form is larger than "+zone.Size(limit).String()+". Use the gdn command instead.")
	}
	if err != nil && !errors.Is(err, http.ErrNotMultipart) {
		return problem(http.StatusBadRequest, "The form could not be read. Reload the page and try again.")
	}
	return nil
}

// explain converts err for display. It logs an unexpected error instead of showing it.
func (r *request) explain(err error) *client.Error {
	e, ok := errors.AsType[*client.Error](err)
	invalid, isInvalid := errors.AsType[*model.ProblemsError](err)
	switch {
	case ok && e.Status == http.StatusPreconditionFailed:
		return errConflict
	case ok && e.NothingHere(), errors.Is(err, model.ErrNotFound):
		return errNoPage
	case ok:
		return e
	case isInvalid:
		return problem(http.StatusUnprocessableEntity, Capitalize(invalid.Problems[0].Message)+".")
	case errors.Is(err, model.ErrUnauthenticated):
		return problem(http.StatusUnauthorized, "Your session has ended. Sign in again.")
	case errors.Is(err, model.ErrForbidden):
		return problem(http.StatusForbidden, Capitalize(err.Error())+".")
	}
	r.server.log.Error("console request failed", "page", r.route.pattern, "error", err)
	return problem(http.StatusInternalServerError, "The control plane could not complete the request. Try again, or see its log.")
}

func isStatus(err error, status int) bool {
	e, ok := errors.AsType[*client.Error](err)
	return ok && e.Status == status
}

func hasCode(err error, code string) bool {
	e, ok := errors.AsType[*client.Error](err)
	return ok && e.Code == code
}

func (r *request) fail(err error) {
	e, partial := r.explain(err), r.Header.Get("HX-Request") != ""
	switch {
	case e.Status == http.StatusUnauthorized && partial:
		r.w.Header().Set("HX-Refresh", "true")
	case e.Status == http.StatusUnauthorized:
		_ = r.redirect(link("/sign-in", "next", pick(r.URL.Path == root+"/session", "", r.URL.RequestURI())), "")
	case partial:
		http.Error(r.w, e.Error(), e.Status)
	default:
		_ = r.render(e.Status, errorPage(r, e))
	}
}

// render buffers the page, so that a failure never sends half of it.
func (r *request) render(status int, c templ.Component) error {
	var page bytes.Buffer
	if err := c.Render(context.WithValue(r.ctx, timeZoneKey{}, r.timeZone()), &page); err != nil {
		return err
	}
	r.w.Header().Set("Content-Type", "text/html; charset=utf-8")
	r.w.Header().Set("Content-Length", strconv.Itoa(page.Len()))
	r.w.WriteHeader(status)
	_, _ = page.WriteTo(r.w) // the client has gone
	return nil
}

// page responds with content in the console's frame, and in that of the zone if the path names one.
func (r *request) page(title string, content ...templ.Component) error {
	body := templ.Join(content...)
	r.notice = r.cookie(noticeCookie)
	if r.zone != "" {
		switch state, err := r.zoneState(); {
		case isStatus(err, http.StatusForbidden) && r.route.post == purger: // the token can only purge
			body = templ.Join(heading(r.zone, ""), body)
		case err != nil:
			return err
		default:
			r.status, title = state, title+" · "+state.Name
			if !r.hasOwnHeader {
				body = zoneFrame(r, state, body)
			}
			if r.notice == saved && state.State == model.ZoneHeld {
				r.notice = "Saved, but the zone cannot be published until its problems are fixed."
			}
		}
	}
	if r.notice != "" {
		r.setCookie(noticeCookie, "", -time.Second)
	}
	if r.frozen() && r.route.pattern != "/changes" { // that page has a banner that refreshes
		body = templ.Join(freezeBanner(r), body)
	}
	r.invited = r.hasInvitations()
	return r.render(http.StatusOK, frame(r, title, body))
}

// redirect sends the browser to a page, which shows notice unless it is empty.
func (r *request) redirect(to, notice string) error {
	if notice != "" {
		r.setCookie(noticeCookie, notice, time.Minute)
	}
	http.Redirect(r.w, r.Request, to, http.StatusSeeOther)
	return nil
}

// posted reports whether the request submits the form or button with this ID.
func (r *request) posted(id string) bool { return r.PostForm.Get("do") == id }

// submit calls save if the request submits f with valid input, and reports whether save succeeded.
// Otherwise f keeps the input and the errors.
func (r *request) submit(f *form.Form, save func() error) bool {
	if !r.posted(f.ID) {
		return false
	}
	stale := f.Revision != r.PostForm.Get("revision")
	f.UnshownChanged = stale && f.Unshown != r.PostForm.Get("unshown")
	f.Revision, f.Unshown = r.PostForm.Get("revision"), r.PostForm.Get("unshown") // a second attempt must conflict too
	valid := f.Read(r.PostForm)
	if stale {
		f.Failure = errConflict
		return false
	}
	if valid {
		if err := save(); f.Valid() {
			if err == nil {
				return true
			}
			f.Failure = r.explain(err)
		}
	}
	if f.Diagnose != nil && (f.Failure == nil || f.Failure.Status == http.StatusUnprocessableEntity) {
		f.Diagnose()
		if f.Failure != nil && !f.Valid() && f.Errors() >= len(f.Failure.Errors) {
			f.Failure = nil
		}
	}
	return false
}

// act calls do if the request comes from the button with this ID, and reports whether it succeeded.
func (r *request) act(id string, do func() error) bool {
	if !r.posted(id) {
		return false
	}
	if err := do(); err != nil {
		r.failed = r.explain(err)
	}
	return r.failed == nil
}

// unchanged returns the precondition that an object is still as the submitted page showed it.
func (r *request) unchanged() client.WriteOptions {
	revision, _ := strconv.ParseInt(r.PostForm.Get("revision"), 10, 64)
	return client.WriteOptions{IfRevision: revision, IfAbsent: revision == 0}
}

func (r *request) remoteHost() string {
	name, _, _ := net.SplitHostPort(r.RemoteAddr)
	return name
}
