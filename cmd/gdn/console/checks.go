package console

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/zonediff"
)

// checkRun is the result of running a zone's check list. It is zero until the page requests a run.
type checkRun struct {
	list    *client.CheckList
	failure string
}

// listChecks shows what must keep working in a zone. Running the list sends requests to origins, so it
// takes a POST request, which the page sends once it has loaded.
func listChecks(r *request) error {
	s, revision, err := r.api.Settings(r.ctx, r.zone)
	if err != nil {
		return err
	}
	if r.act("declare", func() error { return r.declareCheck(*s, revision, r.PostForm.Get("check")) }) {
		return r.redirect(r.self(), saved)
	}
	var run checkRun
	if r.posted("run") {
		run.list, err = r.api.RunChecks(r.ctx, r.zone, client.CheckQuery{Host: r.param("host")})
		if err != nil {
			run = checkRun{failure: r.explain(err).Error()}
		} else if run.list.Unavailable != "" {
			run = checkRun{failure: run.list.Message}
		}
		if r.Header.Get("HX-Request") != "" {
			return r.render(http.StatusOK, checkList(r, run, s.Checks))
		}
	}
	return r.page("Checks", checksPage(r, run, s.Checks))
}

// declareCheck adds a check in text form to the settings, unless they have it.
func (r *request) declareCheck(s zone.Settings, revision int64, text string) error {
	if hasCheck(s.Checks, text) {
		return nil
	}
	s.Checks = maps.Clone(s.Checks)
	if err := s.Set("checks."+freeCheckName(s.Checks, r.zone, text), text); err != nil {
		return problem(http.StatusUnprocessableEntity, Capitalize(err.Error()))
	}
	_, _, err := r.api.PutSettings(r.ctx, r.zone, s, client.WriteOptions{IfRevision: revision, IfAbsent: revision == 0})
	return err
}

func hasCheck(checks map[string]zone.Check, text string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(checks)), func(c zone.Check) bool { return zonediff.CheckText(c) == text })
}

var notInCheckName = regexp.MustCompile(`^https?://|[^a-z0-9]+`)

// freeCheckName names a check after its subject: https://www.example.com/cart becomes www-cart.
func freeCheckName(taken map[string]zone.Check, zoneName, text string) string {
	const longest = 40
	subject, _, _ := strings.Cut(strings.ToLower(text), " ")
	subject = strings.Replace(subject, zoneName, "", 1)
	subject = safetext.Clip(notInCheckName.ReplaceAllString(subject, "-"), longest)
	base := cmp.Or(strings.Trim(subject, "-"), "apex")
	name := base
	for n := 2; taken[name] != (zone.Check{}); n++ {
		name = fmt.Sprint(base, "-", n)
	}
	return name
}

// unlisted returns the names of the saved checks that have no result, or of those for one host.
func (run checkRun) unlisted(saved map[string]zone.Check, host string) []string {
	items := cmp.Or(run.list, new(client.CheckList)).Items
	return slices.DeleteFunc(slices.Sorted(maps.Keys(saved)), func(name string) bool {
		isItem := func(item client.CheckItem) bool { return item.Source == evidence.SourceDeclared && item.Name == name }
		isSelected := host == "" || saved[name].Host().String() == host
		return !isSelected || slices.ContainsFunc(items, isItem)
	})
}
