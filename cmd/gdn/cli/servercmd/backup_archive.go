package servercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/datadir"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/launcher"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/restart"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/standalone"
)

var errDataAndURL = cmdutil.Hint(fmt.Errorf("both --data and %s select a database", cmdutil.EnvDatabaseURL), "unset the variable to use a standalone server's directory")

// archivedDir returns the data directory that gdn backup archives, or "" if it copies a database.
func (a *Commands) archivedDir(data string) (string, error) {
	switch explicit := a.Getenv(cmdutil.EnvDatabaseURL) != ""; {
	case explicit && data != "":
		return "", errDataAndURL
	case explicit:
		return "", nil
	case data != "":
		return filepath.Abs(data)
	}
	t, err := a.SelectTarget()
	local := strings.TrimPrefix(controlhost.DefaultDatabaseURL, "sqlite:")
	if _, statErr := os.Stat(local); !errors.Is(statErr, fs.ErrNotExist) {
		if datadir.Exists(".") { // the default database is a server's, as in the image
			return filepath.Abs(".")
		}
		if t.Data != "" {
			a.Notef("warning: copying only %s; to archive the standalone server, pass --data %s\n", local, t.Data)
		}
		return "", nil
	}
	if err == nil && t.Data == "" {
		err = cmdutil.Hint(fmt.Errorf("%s does not exist, and no standalone server on this machine is selected", local),
			"set %s to the database, or pass a standalone server's --data", cmdutil.EnvDatabaseURL)
	}
	return t.Data, err
}

func (a *Commands) writeArchive(ctx context.Context, dir, file string) error {
	settings, err := standalone.ReadSettings(dir, cmdutil.ServerEnviron())
	if err == nil {
		err = standalone.Backup(ctx, settings, file)
	}
	switch {
	case launcher.InContainer() && (errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS)):
		return explainSandbox(launcher.OfDirectory(dir), err)
	case errors.Is(err, fs.ErrPermission):
		return cmdutil.Hint(err, "run the command as the server's user or with sudo, and name a file that it can write")
	case err != nil && !datadir.Exists(dir):
		return cmdutil.Hint(fmt.Errorf("%s holds no standalone server", dir), "pass the --data of gdn standalone")
	case err != nil:
		return err
	}
	if _, err := os.Stat(settings.Path()); err != nil {
		a.Notef("warning: the server has not saved its settings yet, so note its flags and variables\n")
	}
	if settings.Values()[cmdutil.EnvControlURL] != "" {
		a.Notef("warning: this server's database has not changed since %s was set; after the move, back up the new database instead\n", cmdutil.EnvControlURL)
	}
	a.Notef("archived the standalone server in %s; the file includes its keys and operator token, so keep it private\n", dir)
	return nil
}

// restoreArchive creates a data directory from an archive, and returns its path.
func (a *Commands) restoreArchive(ctx context.Context, file, data string) (string, error) {
	if a.Getenv(cmdutil.EnvDatabaseURL) != "" {
		return "", cmdutil.Hint(fmt.Errorf("%s is compressed like the archive of a standalone server, which cannot be restored into %s", file, cmdutil.EnvDatabaseURL),
			"unset the variable and pass --data DIR; if it is a database backup, decompress it first")
	}
	dir, err := filepath.Abs(cmp.Or(data, defaultDataDir))
	if err != nil {
		return "", err
	}
	redirected, err := standalone.Restore(ctx, file, dir, cmdutil.ServerEnviron())
	switch {
	case errors.Is(err, standalone.ErrHasDatabase):
		return "", cmdutil.Hint(fmt.Errorf("%w; nothing was restored", err),
			"to replace only the database, stop the server if its control plane is running, move %s* elsewhere and repeat this command; "+
				"otherwise pass --data with a new directory", filepath.Join(dir, datadir.DatabaseFile))
	case errors.Is(err, standalone.ErrNotEmpty):
		return "", cmdutil.Hint(fmt.Errorf("%w; nothing was restored", err), "pass --data with a new directory, or stop the server and move this one away")
	case errors.Is(err, fs.ErrPermission) && !launcher.InContainer():
		return "", cmdutil.Hint(fmt.Errorf("%w; nothing was restored", err), "run the command as a user who can write to %s; with the package, use sudo", dir)
	case err != nil:
		return "", explainSandbox(launcher.OfDirectory(dir), fmt.Errorf("%w; nothing was restored", err))
	}
	for _, name := range redirected {
		a.Notef("the file in %s is missing here, so %s now names its copy from the archive\n", name, standalone.SettingsFile)
	}
	a.warnOfOldDirectory(dir)
	return dir, nil
}

// warnOfOldDirectory warns if later commands, including backups, would not reach the restored server.
func (a *Commands) warnOfOldDirectory(restored string) {
	t, err := a.SelectTarget()
	// The package's server is found without a context, so there is none to forget.
	if err != nil || t.Data == restored || t.Data == standalone.SystemDir {
		return
	}
	if t.Data != "" && datadir.Exists(t.Data) {
		a.Notef("warning: other gdn commands still use the server in %s; to replace it, stop it and run gdn logout before you start the new one\n", t.Data)
	}
}

// withOtherNodes sums up "The first server is gone" in the manual.
const withOtherNodes = `
if other servers are nodes, they may have newer changes than the backup, such as a site's password:
  1. start this server with --visitors off (` + cmdutil.EnvVisitors + `=off); by default, it listens for nodes on port 7443 for a day
  2. run gdn join-token create --uses N here, and the command that it prints on each of them
  3. do as gdn status says, which includes how to open this server to visitors`

// serverOfDatabase returns the data directory that holds the database at url, or "".
func serverOfDatabase(url string) string {
	path, isSQLite := strings.CutPrefix(url, "sqlite:")
	if !isSQLite || filepath.Base(path) != datadir.DatabaseFile {
		return ""
	}
	dir, err := filepath.Abs(filepath.Dir(path))
	if err != nil || !datadir.Exists(dir) {
		return ""
	}
	return dir
}

// raiseSerials acts only on the restored database of a standalone server.
func (a *Commands) raiseSerials(ctx context.Context, url string) error {
	dir := serverOfDatabase(url)
	if dir == "" {
		return nil
	}
	zones, err := standalone.RaiseSerials(ctx, dir)
	if err != nil {
		return cmdutil.Hint(fmt.Errorf("raise the SOA serials: %w", err), "after the start, gdn status names each secondary that needs a higher one")
	}
	if zones > 0 {
		a.Notef("raised the SOA serial of %s, so that secondaries transfer the restored records\n", cmdutil.Count(zones, "zone"))
	}
	return nil
}

// restoreNextStep describes how to start the server of the restored database at url.
func restoreNextStep(url string) string {
	const check = "; gdn plan warns if a node is ahead of the backup"
	const resumes = "the running server now starts its control plane; once gdn status works, run gdn recover --adopt to keep what was published after the backup"
	dir := serverOfDatabase(url)
	packaged := launcher.OfDirectory(dir).Unit != ""
	running := dir != "" && restart.Ping(dir) == nil
	switch {
	case dir == "":
		return "start gdn serve with the same signing key" + check
	case running && packaged:
		return "run chown -R guardyn: " + dir + "; " + resumes
	case running:
		return resumes
	case dir == standalone.SystemDir && !packaged:
		return "start the container" + check + withOtherNodes
	case packaged:
		return "run chown -R guardyn: " + dir + " and systemctl start guardyn-standalone" + check + withOtherNodes
	}
	return "start gdn standalone --data " + dir + check + withOtherNodes
}
