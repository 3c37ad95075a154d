package proxycache

import (
	"fmt"
	"hash/maphash"
	"iter"
	"net/http"

	"github.com/guardyn-edge/guardyn/edge/cache"
	"github.com/guardyn-edge/guardyn/edge/pool"
)

// A cached response is used only while the origin that sent it still serves the request. For example, a
// site moves to a staging origin, which sends /cart. Once the site is back on its own origin, /cart is
// fetched again, and the pages from before the move are still hits. The node need not know whether an
// undo, a rollback, a reverted trial or a hold has brought it back.
//
// The other edits that shape a stored response are part of its key or policy.

var originSeed = maphash.MakeSeed()

// originIdentity holds what decides an origin's stored response, besides the request.
type originIdentity struct {
	scheme, address, hostHeader, sni string
	rewritesRedirects                bool
}

// The lowest bit of an origin's ID is set if it was a standby. Its responses stay usable if it is
// promoted. Those of a primary origin do not if it is demoted, because that is how a move is undone.
const standbyBit = 1

// origins yields the origins that may send o for this request, each with its ID. All targets of a proxied
// name count as one origin, which is nil.
func (tx *Transaction) origins(o *cache.Object) iter.Seq2[*pool.Origin, uint64] {
	idOf := func(identity originIdentity) uint64 {
		isRedirect := o.Status >= http.StatusMultipleChoices && o.Status < http.StatusBadRequest
		identity.rewritesRedirects = isRedirect && tx.Decision.RewritesRedirects()
		return maphash.Comparable(originSeed, identity) &^ standbyBit
	}
	return func(yield func(*pool.Origin, uint64) bool) {
		if !tx.Decision.ReachesOrigin() {
			return
		}
		pools, record := tx.Decision.Pools(tx.Zone, tx.Request.Host)
		if len(pools) == 0 {
			yield(nil, idOf(originIdentity{address: fmt.Sprint(record.Target, record.Addresses, tx.Zone.Config.Settings.OriginHTTPS)}))
			return
		}
		var role uint64
		for _, name := range pools {
			members := tx.Zone.Pools.Pool(name)
			for _, m := range members {
				id := idOf(originIdentity{scheme: string(m.Scheme), address: m.Address, hostHeader: m.HostHeader, sni: m.SNI})
				if !yield(m, id|role) {
					return
				}
			}
			if len(members) > 0 {
				role = standbyBit
			}
		}
	}
}

// recordOrigin notes in a new object which origin has sent or revalidated it.
func (tx *Transaction) recordOrigin(o *cache.Object) {
	for origin, id := range tx.origins(o) {
		if origin == tx.Origin {
			o.Origin = id
			return
		}
	}
}

// hasCurrentOrigin reports whether the origin of o, if it has one, still serves the request.
func (tx *Transaction) hasCurrentOrigin(o *cache.Object) bool {
	return o.CheckOrigin(tx.Zone.Cache, func() bool {
		for _, id := range tx.origins(o) {
			if o.Origin == id || o.Origin == id|standbyBit {
				return true
			}
		}
		return false
	})
}
