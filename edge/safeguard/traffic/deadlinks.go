package traffic

import (
	"hash/maphash"
	"net/http"
	"net/netip"

	"github.com/guardyn-edge/guardyn/edge/safeguard/outcomes"
)

// knownReads holds the URLs and the clients that succeeded before a change, as sorted hashes.
type knownReads struct {
	urls, clients []uint32
	// unsampled means that the zone has no_replay. Any of its URLs may then have worked.
	unsampled bool
}

func knownReadsOf(c Change, samples []Sample) knownReads {
	var urls, clients []uint32
	for i := range samples {
		if status := samples[i].Status; status == 0 || status >= http.StatusBadRequest {
			continue
		}
		r, _ := unpackRequest(samples[i].data)
		urls = append(urls, uint32(urlKey(&r)))
		// Anyone gets the node's redirect to HTTPS, and a learned entry has no client.
		if !samples[i].Local && samples[i].Learned == nil {
			clients = append(clients, hashOf(ClientOf(r.Peer)))
		}
	}
	return knownReads{sortedSet(urls), sortedSet(clients), c.Before.Config.Settings.NoReplay}
}

func hashOf(client netip.Addr) uint32 { return uint32(maphash.Comparable(pageSeed, client)) }

// isDeadLink reports whether c is a 404 for a URL that has never worked, from a client that is not
// established. Elsewhere /items/7 and /items/99 are one page, so a crawler that tries /items/99 would
// seem to find that page broken. row is that of the request's kind, or nil.
func (k *knownReads) isDeadLink(c *classified, row *outcomes.Row) bool {
	if c.missingURL == 0 || k.unsampled {
		return false
	}
	isMember := row != nil && row.HasMember(&c.Request)
	return !inSet(k.urls, c.missingURL) && !inSet(k.clients, c.Client) && !isMember
}
