package learned

import (
	"hash/maphash"
	"net/netip"
	"time"

	"github.com/guardyn-edge/guardyn/edge/safeguard/privacy"
)

const (
	// maxSightings limits each of the two generations of a zone's sightings.
	maxSightings = 512
	sightingSize = 40 // bytes, with the spare capacity of its map
)

// witnesses holds short hashes of distinct clients. Unused elements are zero.
type witnesses [privacy.PublicClients]uint16

// Sightings counts the clients that have used the same thing, such as a path. It holds only hashes,
// and is never stored.
type Sightings struct {
	young, old map[uint64]witnesses
	turnedAt   time.Time // when young was started, as seen by expire
}

// Add records that a client has used the thing that the texts identify. It returns the number of
// clients that have, up to privacy.PublicClients. Two clients can count as one, but never one as two.
func (s *Sightings) Add(client netip.Addr, thing [3]string) (clients int) {
	token := maphash.Comparable(seed, thing)
	seen := s.get(token)
	short := uint16(maphash.Comparable(seed, client)) | 1
	for i, known := range seen {
		if known == 0 || known == short {
			seen[i] = short
			break
		}
	}
	s.set(token, seen)
	for _, known := range seen {
		if known != 0 {
			clients++
		}
	}
	return clients
}

// Again records a use of a thing by any client, and reports whether it had been used before.
func (s *Sightings) Again(thing [3]string) bool {
	token := maphash.Comparable(seed, thing)
	used := s.get(token) != witnesses{}
	s.set(token, witnesses{1})
	return used
}

func (s *Sightings) get(token uint64) witnesses {
	if seen, ok := s.young[token]; ok {
		return seen
	}
	return s.old[token]
}

func (s *Sightings) set(token uint64, seen witnesses) {
	if len(s.young) >= maxSightings {
		s.turn()
	}
	if s.young == nil {
		s.young = map[uint64]witnesses{}
	}
	s.young[token] = seen
}

// turn forgets the things that were not used since the last turn.
func (s *Sightings) turn() { s.young, s.old, s.turnedAt = nil, s.young, time.Time{} }

func (s *Sightings) size() int64 {
	const mapOverhead = 384
	if len(s.young)+len(s.old) == 0 {
		return 0
	}
	return mapOverhead + int64(len(s.young)+len(s.old))*sightingSize
}

func (s *Sightings) trim(bytes int64) {
	for s.size() > max(bytes, 0) {
		s.turn()
	}
}

// expire forgets each sighting within MaxAge.
func (s *Sightings) expire(now time.Time) {
	if !s.turnedAt.IsZero() && now.Sub(s.turnedAt) >= MaxAge/2 {
		s.turn()
	}
	if s.turnedAt.IsZero() {
		s.turnedAt = now
	}
}
