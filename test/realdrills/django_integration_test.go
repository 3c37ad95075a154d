//go:build integration && realdrills

package realdrills

import (
	"crypto/rand"
	"net/url"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/guardyn-edge/guardyn/test/support/testport"
)

var django = &application{
	name: "Django", story: "/story-%d/", signedIn: `id="user-tools"`, readers: pageReaders, newEditor: newDjangoEditor,
}

// startDjango serves flat pages and the admin with Gunicorn, and returns its address.
func startDjango(t *testing.T, dir string) string {
	root := filepath.Join(dir, "django")
	copyTestdata(t, "django", root)
	seed := exec.Command("/usr/bin/python3", "seed.py", password, strconv.Itoa(stories))
	seed.Dir = root
	run(t, seed)
	// Gunicorn has one worker by default. With more, SQLite would fail concurrent saves.
	address := testport.Addr(t)
	startListener(t, "tcp", address, exec.Command(program(t, "gunicorn"), "--chdir", root, "--bind", address,
		"--env", "DJANGO_SETTINGS_MODULE=settings", "django.core.wsgi:get_wsgi_application()"))
	return address
}

type djangoEditor struct{ *browser }

func newDjangoEditor(_ *server, b *browser) editor { return djangoEditor{b} }

func (e djangoEditor) tasks() []func() error { return []func() error{e.save} }

func (e djangoEditor) signIn() error {
	if err := e.open(siteURL+"/admin/", "login-form"); err != nil {
		return err
	}
	return e.submit("login-form", url.Values{"username": {"editor"}, "password": {password}}, django.signedIn)
}

func (e djangoEditor) save() error {
	if err := e.open(siteURL+"/admin/flatpages/flatpage/1/change/", django.signedIn); err != nil {
		return err
	}
	fields := url.Values{"url": {"/notes/"}, "title": {"Notes"}, "content": {rand.Text()}, "sites": {"1"}, "_save": {"Save"}}
	return e.submit("flatpage_form", fields, "was changed successfully")
}
