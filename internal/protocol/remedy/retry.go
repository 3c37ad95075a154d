package remedy

// Retry returns the advice for publishing again what a bake has rolled back in a zone. id is that of
// the repetition. It accepts no harm, so a trial and a bake still protect the zone.
func Retry(zone, id string) string {
	return "to try it again without accepting harm, run: gdn apply --safe --zone " + Quote(zone) + " --accept=" + id
}
