// Package earlygc spares short commands their garbage collections. The packages of gdn allocate just enough
// during initialisation to start two, which free almost nothing.
//
// Go initialises a package once its imports are ready, so another import here could make this one run too late.
package earlygc

import (
	"runtime"
	"runtime/debug"
	"time"
)

const (
	// raisedPercent makes the first garbage collection start at a heap of 8 MB instead of 4 MB.
	raisedPercent = 200
	// period outlasts most commands, and ends before a server has work.
	period = 200 * time.Millisecond
)

// configured is the setting of GOGC.
var configured = debug.SetGCPercent(raisedPercent)

// EndSoon restores the configured setting after the first collection, or after period if that is
// sooner. It keeps any other setting that a command has chosen by then.
func EndSoon() {
	timer := time.AfterFunc(period, func() {
		if chosen := debug.SetGCPercent(configured); chosen != raisedPercent {
			debug.SetGCPercent(chosen)
		}
	})
	// A command that fills the heap sooner would otherwise grow to several times its live data.
	runtime.AddCleanup(new(*int), func(t *time.Timer) { t.Reset(0) }, timer)
}
