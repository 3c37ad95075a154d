package console

import (
	"fmt"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/console/form"
)

func purgeCache(r *request) error {
	in := client.NewPurge{Kind: "url"}
	f := form.New("purge", "Purge",
		form.Bind("kind", "What to purge", &in.Kind).Choose("url", "URLs", "prefix", "Path prefixes", "tag", "Cache tags", "all", "Everything"),
		form.Bind("values", "Values", &in.Values).Require().Example("https://www."+r.zone+"/app.css").
			Hint("Up to 100, one on each line. A prefix has no scheme.").When("kind", "url", "prefix", "tag"))
	if r.submit(f, func() error {
		_, err := r.api.Purge(r.ctx, r.zone, in)
		rejectProblems(f, pick(in.Kind == "all", "kind", "values"), err)
		return err
	}) {
		return r.redirect(r.self("after", ""), "The purge has started.")
	}
	purges, err := r.api.Purges(r.ctx, r.zone, r.pageOptions())
	if err != nil {
		return err
	}
	return r.page("Cache", cachePage(r, f, purges))
}

func editCachePolicy(r *request) error {
	p, revision, err := r.api.CachePolicy(r.ctx, r.zone)
	if err != nil {
		return err
	}
	f := form.New("policy", "Save", form.Bind("disabled", "Turn the cache off for this zone", &p.Disabled))
	f.Section("Lifetimes", "Write durations such as 30s, 10m or 7d.",
		form.Bind("default_ttl", "Default lifetime", &p.DefaultTTL).Example("none"), form.Bind("max_ttl", "Longest lifetime", &p.MaxTTL).Example("no limit"),
		form.Bind("swr", "Stale while revalidating", &p.StaleWhileRevalidate).Example("none"), form.Bind("sie", "Stale on errors", &p.StaleIfError).Example("none"),
		form.Bind("heuristic", "Derive a missing lifetime from Last-Modified", &p.HeuristicFreshness),
		form.Bind("fill_on_head", "Fill the cache for HEAD requests too", &p.FillOnHead),
		form.Bind("cookies", "Cache responses that set a cookie, without the cookie", &p.StoreSetCookie))
	f.Section("Cache key", "",
		form.Bind("query_mode", "Query parameters", &p.QueryMode).Choose("", "All", "none", "None", "include", "Only these", "exclude", "All except these"),
		form.Bind("parameters", "Names", &p.QueryParameters).Hint("One on each line.").When("query_mode", "include", "exclude"))
	f.Revision, f.Cancel = fmt.Sprint(revision), r.zoneURL("/cache")
	f.Diagnose = func() { f.Blame(func() error { return errorOf(p.Normalize()) }) }
	if r.submit(f, func() error { _, _, err := r.api.PutCachePolicy(r.ctx, r.zone, *p, r.unchanged()); return err }) {
		return r.redirect(r.self(), saved)
	}
	return r.page("Cache policy", formCard(r, "Cache policy", "Cache rules can override these defaults.", f))
}
