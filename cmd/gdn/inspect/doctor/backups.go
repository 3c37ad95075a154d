package doctor

import (
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
)

// staleBackup is the age at which a daily backup has been missed.
const staleBackup = 26 * time.Hour

func (c *Checker) checkBackups(b *client.InstallationBackups, now time.Time) Step {
	step := checkBackupAge(b, now)
	// Below a mount point without its disk, the server has created the directory on its own.
	expectsOtherDisk := c.Server != nil && c.Server.HasBackupDir
	if b.SameDisk && expectsOtherDisk && step.Status != Warning {
		return Warning.saying("%s", step.Observed).fix("GUARDYN_BACKUP_DIR is set, so check that its disk is mounted")
	}
	return step
}

func checkBackupAge(b *client.InstallationBackups, now time.Time) Step {
	if b.Directory == "" {
		return Skipped.saying("GUARDYN_BACKUP_DIR is off, so the server takes no backups, and an upgrade cannot be undone").optional()
	}
	where := b.Directory
	if b.SameDisk { // no warning, because the operator may copy that directory already
		where += ", on the same disk as the server; copy it elsewhere, or set GUARDYN_BACKUP_DIR to another disk"
	}
	if b.Last.IsZero() {
		return Skipped.saying("none yet with the current signing key; ten minutes after its start, the server writes one to %s", where).optional()
	}
	age := now.Sub(b.Last)
	ago := plural.Count(int(age.Hours()), "hour")
	if age < time.Hour {
		ago = plural.Count(int(age.Minutes()), "minute")
	}
	if age > staleBackup {
		return Warning.saying("%s ago, in %s", ago, where).fix("look for its failure in the server's log; a server that was stopped takes one ten minutes after its start")
	}
	return OK.saying("%s ago, in %s", ago, where)
}
