package edgehost

import "github.com/prometheus/client_golang/prometheus"

// Cache metrics, exported only if the cache is enabled.
var (
	descCacheRequests = desc("cache_requests_total", "GET and HEAD requests in zones with caching, by result: hit, "+
		"stale, miss, expired (needed refetching) or bypass. A request can count as both expired and stale.", "result")
	descCacheCollapsed = desc("cache_collapsed_total", "Requests that waited on another request's fetch, by result: "+
		"shared, released (the response was not shareable) or timed_out.", "result")
	descCacheAnswers   = desc("cache_answers_total", "Responses considered for caching, by result: stored, revalidated (304) or not_stored.", "result")
	descCacheEvictions = desc("cache_evictions_total", "Objects evicted to free space, by whether they had ever been served: yes or no.", "used")
	descCachePurged    = desc("cache_purged_total", "Objects removed by purges.")
	descCacheInvalid   = desc("cache_invalidations_total", "Cache keys invalidated by requests with unsafe methods.")
	descCacheObjects   = desc("cache_objects", "Keys in the cache.")
	descCacheBytes     = desc("cache_bytes", "Memory used by responses: stored, or on_their_way (in flight).", "of")
	descCacheHeld      = desc("cache_held_bytes", "Stored bytes that have left the cache but are still being sent to clients.")
	descCacheLimit     = desc("cache_limit_bytes", "Memory limit for stored and in-flight responses together.")
)

func (e *Edge) collectCache(gauge func(*prometheus.Desc, float64, ...string), count func(*prometheus.Desc, uint64, ...string)) {
	if e.cache == nil {
		return
	}
	s := e.cache.Stats()
	count(descCacheRequests, s.Hits, "hit")
	count(descCacheRequests, s.StaleHits, "stale")
	count(descCacheRequests, s.Misses, "miss")
	count(descCacheRequests, s.Expired, "expired")
	count(descCacheRequests, s.Bypassed, "bypass")
	count(descCacheCollapsed, s.Collapsed-min(s.Collapsed, s.Released+s.TimedOut), "shared")
	count(descCacheCollapsed, s.Released, "released")
	count(descCacheCollapsed, s.TimedOut, "timed_out")
	count(descCacheAnswers, s.Stored-min(s.Stored, s.Revalidated), "stored")
	count(descCacheAnswers, s.Revalidated, "revalidated")
	count(descCacheAnswers, s.NotStored, "not_stored")
	count(descCacheEvictions, s.Evicted, "yes")
	count(descCacheEvictions, s.Rejected, "no")
	count(descCachePurged, s.Purged)
	count(descCacheInvalid, s.Invalidations)
	gauge(descCacheObjects, float64(s.Objects))
	gauge(descCacheBytes, float64(s.Bytes), "stored")
	gauge(descCacheBytes, float64(s.FillBytes), "on_their_way")
	gauge(descCacheHeld, float64(s.HeldBytes))
	gauge(descCacheLimit, float64(s.Limit))
}
