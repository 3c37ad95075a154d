package h2server

import "sync"

const maxIdleWorkers = 256

type job interface{ run() }

// workers runs jobs on reused goroutines. A new goroutine would have to grow its stack twice for
// each proxied request.
type workers struct {
	mu      sync.Mutex
	idle    []chan job // the last one has the warmest stack
	maxIdle int
}

// start runs j on another goroutine without blocking.
func (w *workers) start(j job) {
	w.mu.Lock()
	last := len(w.idle) - 1
	if last < 0 {
		w.mu.Unlock()
		go w.work(j)
		return
	}
	next := w.idle[last]
	w.idle = w.idle[:last]
	w.mu.Unlock()
	next <- j
}

func (w *workers) work(j job) {
	next := make(chan job, 1)
	for ; j != nil; j = <-next {
		if j.run(); !w.rest(next) {
			return
		}
	}
}

// rest reports whether the worker should wait for another job.
func (w *workers) rest(next chan job) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.idle) >= w.maxIdle {
		return false
	}
	w.idle = append(w.idle, next)
	return true
}

// keep ends all but n idle workers, now and later.
func (w *workers) keep(n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for w.maxIdle = n; len(w.idle) > n; w.idle = w.idle[:len(w.idle)-1] {
		close(w.idle[len(w.idle)-1])
	}
}
