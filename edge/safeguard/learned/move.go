package learned

import (
	"time"

	"github.com/guardyn-edge/guardyn/protocol/problem"
)

// Move records that the URL of a closed entry is forwarded differently since it was last refused.
// Copies of an entry share it, so it must be replaced and never modified.
type Move struct {
	// Swap spans all such changes, and At is the time of the last.
	Swap problem.Swap `json:"swap"`
	At   time.Time    `json:"at"`
	// Opened is when several strangers had been served, or zero.
	Opened time.Time `json:"opened,omitzero"`
	// FrontPage is the hash of the host's front page since the change, or 0.
	FrontPage uint64 `json:"-"`
}

// Opened reports whether the URL of a closed entry is served to anyone since a change.
func (e *Entry) Opened() bool { return e.Move != nil && !e.Move.Opened.IsZero() }

// SetMove replaces the Move of the entry that e is a copy of. m may be nil.
func (l *List) SetMove(e *Entry, m *Move) {
	if stored := l.entries[e.key()]; stored != nil {
		stored.Move = m
		l.mayHaveMoves = true
	}
}

// Moved returns a copy of the entries that have a Move.
func (l *List) Moved() (moved []Entry) {
	if !l.mayHaveMoves {
		return nil
	}
	for _, e := range l.entries {
		if e.Move != nil {
			moved = append(moved, *e)
		}
	}
	l.mayHaveMoves = moved != nil
	return moved
}

// Forget removes the entry that e is a copy of.
func (l *List) Forget(e *Entry) {
	if stored := l.entries[e.key()]; stored != nil {
		l.remove(stored)
	}
}
