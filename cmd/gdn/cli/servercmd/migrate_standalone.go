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

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/datadir"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/launcher"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/standalone"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

// migratedDir returns the data directory that gdn migrate acts on, or "" for a separate database.
func (a *Commands) migratedDir(data string, undo bool) (dir string, _ error) {
	hasURL := a.Getenv(cmdutil.EnvDatabaseURL) != ""
	_, statErr := os.Stat(strings.TrimPrefix(controlhost.DefaultDatabaseURL, "sqlite:"))
	switch {
	case hasURL && data != "":
		return "", errDataAndURL
	case data != "":
		return filepath.Abs(data)
	case hasURL:
	case statErr == nil && datadir.Exists("."): // the default database is a server's
		return filepath.Abs(".")
	case undo || statErr != nil:
		t, _ := a.SelectTarget() // a new database needs no valid context
		dir = t.Data
	}
	if dir == "" && undo {
		return "", cmdutil.Hint(errors.New("only a standalone server keeps a copy from before its migration"), "pass its --data, or else restore your own backup")
	}
	return dir, nil
}

func (a *Commands) migrateStandalone(ctx context.Context, dir string, undo, yes bool) error {
	backups, err := a.openBackups(dir)
	if err == nil && undo {
		err = a.undoMigration(ctx, backups, dir, yes)
	} else if err == nil {
		err = backups.Migrate(ctx, a.Logger())
	}
	switch {
	case errors.Is(err, fs.ErrPermission):
		return cmdutil.Hint(err, "run the command as the server's user; with the package, use sudo -u guardyn")
	case errors.Is(err, standalone.ErrServerRunning):
		return cmdutil.Hint(err, "gdn restart %s hands it over to the installed gdn, which copies and migrates the database", remedy.Quote(dir))
	case errors.Is(err, standalone.ErrNoEarlierCopy):
		return cmdutil.Hint(err, "if the upgrade did not change the schema, just install the earlier release; otherwise check %s", cmdutil.EnvBackupDir)
	case err == nil && !undo:
		a.Notef("the database's schema is up to date in %s\n", dir)
	}
	return err
}

func (a *Commands) openBackups(dir string) (*standalone.Backups, error) {
	if !datadir.Exists(dir) {
		return nil, cmdutil.Hint(fmt.Errorf("%s holds no standalone server", dir), "pass the --data of gdn standalone, or set %s", cmdutil.EnvDatabaseURL)
	}
	settings, err := standalone.ReadSettings(dir, cmdutil.ServerEnviron())
	if err != nil {
		return nil, err
	}
	saved := settings.Values()
	if saved[cmdutil.EnvControlURL] != "" {
		return nil, cmdutil.Hint(fmt.Errorf("the server in %s no longer uses its own database", dir), "set %s to that of its control plane", cmdutil.EnvDatabaseURL)
	}
	return standalone.OpenBackups(dir, a.Setting("", cmdutil.EnvBackupDir, saved[cmdutil.EnvBackupDir]), cmdutil.ServerEnviron())
}

// undoMigration lists what a return to the copy from before the last migration loses, and then returns to it.
func (a *Commands) undoMigration(ctx context.Context, backups *standalone.Backups, dir string, yes bool) error {
	d, err := backups.PrepareDowngrade(ctx)
	if err != nil {
		return err
	}
	defer d.Close()
	started := LauncherOf(ctx, dir)
	if err := checkDowngrade(ctx, d, started); errors.Is(err, standalone.ErrZonesUnchecked) {
		a.Notef("warning: %s; one that it cannot load may lose a later password, so run this command with the newer release if you can\n", err.Error())
	} else if err != nil {
		return err
	}
	losses, err := d.Losses(ctx)
	if err != nil {
		return fmt.Errorf("compare the database with %s: %w", d.Path, err)
	}
	a.Printf("copy   %s\ntaken  %s, with schema %d\nlacks  %s of the audit log\n", d.Path, cmdutil.Moment(d.At), d.Schema, cmdutil.Count(len(losses), "action"))
	a.printLosses(losses)
	if n := d.Unfinished(ctx); n > 0 {
		a.Notef("warning: the copy also lacks %s, which may include acknowledged dynamic updates; see gdn change list\n", cmdutil.Count(n, "unfinished change"))
	}
	if !yes && !a.Prompter(ctx)("Return to this copy?") {
		return cmdutil.Hint(errors.New("nothing was changed"), "add --yes to return to this copy")
	}
	if err := d.Commit(ctx); err != nil {
		return err
	}
	// The control plane could publish until now, for example while the question was open.
	if late := checkDowngrade(ctx, d, started); late != nil && !errors.Is(late, standalone.ErrZonesUnchecked) {
		return cmp.Or(backups.Migrate(ctx, a.Logger()), late)
	}
	if final, err := d.Losses(ctx); err != nil {
		a.Notef("warning: could not look for actions since that list: %s\n", err.Error())
	} else {
		a.printLosses(final[min(len(losses), len(final)):])
	}
	a.Printf("restored schema %d; the newer database is now %s\n", d.Schema, filepath.Join(dir, standalone.UndoneDatabase))
	a.Notef("Next, install the earlier release and restart the server. If gdn node list then shows AHEAD, gdn recover --adopt keeps what was published.\n")
	return nil
}

// checkDowngrade fails if the earlier release could not start from the server's current state.
func checkDowngrade(ctx context.Context, d *standalone.Downgrade, l launcher.Launcher) error {
	obstacles, err := d.Obstacles(ctx, l)
	switch {
	case len(obstacles) > 0:
		refusal := fmt.Errorf("nothing was changed, because the earlier release (schema %d) cannot load:\n  %s", d.Schema, strings.Join(obstacles, "\n  "))
		return cmdutil.Hint(refusal, "do that, and repeat this command")
	case err == nil, errors.Is(err, standalone.ErrZonesUnchecked):
		return err
	}
	return cmdutil.Hint(fmt.Errorf("check what the earlier release can load: %w; nothing was changed", err),
		"gdn doctor names the repair; or restore %s into a new directory with the earlier release, which loses all later changes", d.Path)
}

func (a *Commands) printLosses(losses []standalone.Loss) {
	for _, l := range losses {
		a.Printf("  %s  %s  %s %s\n", cmdutil.Moment(l.At), l.Actor, l.Action, l.Target)
	}
}
