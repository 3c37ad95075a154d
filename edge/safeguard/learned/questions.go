package learned

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// Ask is like Put for a question about a configured name, but adds it only when it is asked again.
// Unlike Sightings, this has room for a whole zone, and no name that a client invents can displace another.
func (l *List) Ask(e *Entry) (changed bool) {
	key := e.key()
	if known := l.entries[key]; known != nil {
		seen := e.Seen.UTC().Truncate(time.Hour)
		changed = !seen.Equal(known.Seen)
		known.Seen, known.Restored = seen, false
		return changed
	}
	if _, again := l.askedOnce[key]; again {
		delete(l.askedOnce, key)
		return l.Put(*e)
	}
	if l.askedOnce == nil {
		l.askedOnce = map[uint64]int64{}
	}
	l.askedOnce[key] = e.Seen.Unix()
	return false
}

func (l *List) askedOnceSize() int64 { return int64(len(l.askedOnce)) * sightingSize }

func (l *List) expireAskedOnce(now time.Time) {
	oldest := now.Add(-MaxAge).Unix()
	maps.DeleteFunc(l.askedOnce, func(_ uint64, at int64) bool { return at < oldest })
	if l.askedOnce != nil {
		l.askedOnce = maps.Collect(maps.All(l.askedOnce)) // a map does not shrink
	}
}

// dropQuestions removes an eighth of the DNS questions, so that a full list is not searched for each new
// one. One question protects a name from removal, so its further types go first, and then the oldest names.
func (l *List) dropQuestions() {
	questions := make([]*Entry, 0, l.counts[names])
	lowest := map[string]uint16{}
	for _, e := range l.entries {
		if e.section() == names {
			questions = append(questions, e)
			lowest[e.Name] = min(e.Type, cmp.Or(lowest[e.Name], e.Type))
		}
	}
	count := len(questions)/8 + 1
	var further, only []*Entry
	slices.SortFunc(questions, func(a, b *Entry) int { return a.Seen.Compare(b.Seen) })
	for _, e := range questions {
		if e.Type == lowest[e.Name] {
			only = append(only, e)
		} else {
			further = append(further, e)
		}
	}
	for _, e := range append(further, only...)[:count] {
		l.remove(e)
	}
}
