package password

import (
	"sync"
	"time"
)

const (
	// toleratedFailures allows for a user's typing errors.
	toleratedFailures = 2
	// forgetFailures is the time without a wrong password after which a site's count starts again.
	forgetFailures = 10 * time.Minute
)

// failures counts the recent wrong passwords of each site. The zero value is ready to use.
type failures struct {
	mu    sync.Mutex
	sites map[string]*failureCount
}

type failureCount struct {
	n      int
	expiry *time.Timer
}

func (f *failures) add(site string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if count := f.sites[site]; count != nil {
		count.n++
		count.expiry.Reset(forgetFailures)
		return
	}
	if f.sites == nil {
		f.sites = map[string]*failureCount{}
	}
	f.sites[site] = &failureCount{1, time.AfterFunc(forgetFailures, func() { f.forget(site) })}
}

func (f *failures) forget(site string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.sites, site)
}

func (f *failures) many(site string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	count := f.sites[site]
	return count != nil && count.n > toleratedFailures
}
