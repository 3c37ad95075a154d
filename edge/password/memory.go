package password

import "sync"

// maxRemembered is the size of each of the two generations of a memory.
const maxRemembered = 1 << 16

// memory is a set that evicts unused fingerprints. The zero value is ready to use.
type memory struct {
	mu            sync.RWMutex
	recent, older map[fingerprint]struct{}
}

func (m *memory) remembers(f fingerprint) bool {
	m.mu.RLock()
	_, recent := m.recent[f]
	_, older := m.older[f]
	m.mu.RUnlock()
	if older && !recent {
		m.remember(f)
	}
	return recent || older
}

func (m *memory) remember(f fingerprint) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.recent == nil || len(m.recent) >= maxRemembered {
		m.recent, m.older = map[fingerprint]struct{}{}, m.recent
	}
	m.recent[f] = struct{}{}
}
