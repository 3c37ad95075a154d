package drill

import (
	"math/rand/v2"
	"net/http"
	"regexp"
	"strings"
	"time"
)

// This file has the variants of the shop for which a recent sample is not enough.

// absence is how much longer than a quiet baseline an editor stays away. That is beyond the age of
// the recent samples.
const absence = 10 * time.Minute

// absentEditor uploads a file at the start, and returns only after the change.
func absentEditor(d *drill) {
	d.repeat("editor", 5*time.Second, 2, 2*absence+20*time.Second, func(v *visit) {
		v.signedIn().load(http.MethodPost, wwwURL+"/checkout", "file="+strings.Repeat("x", 4000), typeHTML, heading("Order of "+v.user))
	})
}

const slowPageTime = 1100 * time.Millisecond

// slow returns app with slow pages and fast files.
func slow(app application) application { return app.slowerBy(slowPageTime).except(" /static/", app) }

// withSlowPages moves the site to a slow origin. Its visitors wait for twice that time, because a node
// holds back a request until it knows whether the response to an equal one can be cached.
func withSlowPages(d *drill) {
	d.slowPageLimit = tooSlow + slowPageTime
	moveTo("default", slow(shop))(d)
}

const (
	logo      = "/static/uploads/2026/logo.png"
	typeImage = "image/png"
)

// illustrated returns a shop whose pages show one image, which it may lack.
func illustrated(image string, present bool) application {
	return shopWith(`<img src="`+image+`">`).except(" /static/uploads/", func(w http.ResponseWriter, r *http.Request, _ *rand.Rand) {
		if present && r.URL.Path == image {
			respond(w, typeImage, "pixels")
		} else {
			http.NotFound(w, r)
		}
	})
}

var imageTag = regexp.MustCompile(`<img src="([^"]+)"`)

// withUploads gives the shop an image, and visitors who load it.
func withUploads(d *drill) {
	moveTo("default", illustrated(logo, true))(d)
	d.audiences = append(d.audiences, audience{"viewers", 0.5, func(v *visit) {
		if m := imageTag.FindStringSubmatch(v.open(wwwURL+"/", heading("Page /")).body); m != nil {
			v.load(http.MethodGet, wwwURL+m[1], "", typeImage, "pixels")
		}
	}})
}

// sending returns app with one more response header.
func (app application) sending(name, value string) application {
	return func(w http.ResponseWriter, r *http.Request, random *rand.Rand) {
		w.Header().Set(name, value)
		app(w, r, random)
	}
}

// inviteApplicants sends visitors to a page that the samples lack.
func inviteApplicants(d *drill) {
	d.invite(audience{"applicants", 0.2, func(v *visit) { v.open(wwwURL+"/company", heading("Page /about")) }})
}
