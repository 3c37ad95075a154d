package web

import (
	"log/slog"
	"sync"
	"time"
)

const (
	// warnInterval is the time between log lines for one problem of one zone.
	warnInterval = 10 * time.Second
	// maxWarnings limits the lines of all zones in one interval.
	maxWarnings = 100
)

type warning struct{ zone, message, fix string }

// warningLimiter keeps clients from flooding the log with problems that they can cause.
type warningLimiter struct {
	mu     sync.Mutex
	since  time.Time
	logged map[warning]bool
}

func (l *warningLimiter) allow(w warning, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.logged == nil || now.Sub(l.since) >= warnInterval {
		l.since, l.logged = now, map[warning]bool{}
	}
	if l.logged[w] || len(l.logged) == maxWarnings {
		return false
	}
	l.logged[w] = true
	return true
}

// warn logs, at a limited rate, a problem with a visitor's request that an operator can fix.
func (x *exchange) warn(message, fix string, attrs ...slog.Attr) {
	s := x.server
	if s.config.Logger == nil || x.repetition != nil || !s.warnings.allow(warning{string(x.zone.Config.ID), message, fix}, time.Now()) {
		return
	}
	attrs = append(append([]slog.Attr{slog.String("host", x.rule.Host)}, attrs...), slog.String("hint", fix))
	s.config.Logger.LogAttrs(s.life, slog.LevelWarn, message, attrs...)
}
