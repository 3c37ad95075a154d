package controlplane

import (
	"time"
)

// Backups describes the archives that a standalone server makes of itself.
type Backups struct {
	Directory string    // empty if they are turned off
	Last      time.Time // zero before the first backup
	SameDisk  bool
}

// DescribeBackups sets the source of Backups.
func (p *Plane) DescribeBackups(describe func() Backups) { p.backups.Store(&describe) }

// Backups returns nil unless the control plane is part of a standalone server.
func (p *Plane) Backups() *Backups {
	describe := p.backups.Load()
	if describe == nil {
		return nil
	}
	return new((*describe)())
}
