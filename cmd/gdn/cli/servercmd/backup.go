package servercmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/datadir"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/launcher"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/standalone"
	"github.com/guardyn-edge/guardyn/controlplane/store"
)

func (a *Commands) BackupCommand() *cobra.Command {
	var data string
	cmd := &cobra.Command{
		Use:   "backup FILE",
		Short: "Copy the control plane's database, or a whole standalone server, into a file",
		Long: `Copy the control plane's database into a new file. The control plane can keep running.

The backup contains all configuration, snapshots, generations and the audit log. The signing key is
not stored in the database, so back it up separately. The schema of another release is copied unchanged.

The command then checks the stored versions. It warns of damaged ones, and exits with 1 if the live
version is among them.

` + cmdutil.EnvDatabaseURL + ` selects the database: sqlite:PATH or postgres://… (default ` + controlhost.DefaultDatabaseURL + `).
PostgreSQL backups require pg_dump from the Debian package ` + store.PostgresTools + `.

With --data, or if the variable is unset and the default database is missing or belongs to a
standalone server, the command writes an archive of that server instead. It finds the server as other
commands do. The archive also holds the keys and settings, and is all that gdn restore needs.`,
		Args: cmdutil.Args(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if args[0] == "-" {
				return cmdutil.Usagef(cmd, "gdn backup cannot write to standard output; name a file")
			}
			dir, err := a.archivedDir(data)
			if err != nil {
				return err
			}
			url := a.Setting("", cmdutil.EnvDatabaseURL, controlhost.DefaultDatabaseURL)
			if dir != "" {
				url, err = datadir.DatabaseURL(dir), a.writeArchive(cmd.Context(), dir, args[0])
			} else {
				err = store.BackupWithWarnings(cmd.Context(), url, args[0], func(message string) { a.Notef("warning: %s\n", message) })
			}
			switch {
			case errors.Is(err, fs.ErrExist):
				return cmdutil.Hint(fmt.Errorf("%s exists; nothing was written", args[0]), "choose a new file name; gdn backup never overwrites a file")
			case err != nil:
				return databaseError(err)
			}
			info, err := os.Stat(args[0])
			if err != nil {
				return err
			}
			a.Printf("%s: %d bytes\n", args[0], info.Size())
			live, err := a.warnOfDamage(cmd.Context(), url)
			if other, ok := errors.AsType[*store.SchemaError](err); ok {
				a.Notef("the backup has schema %d, unchanged; this gdn has schema %d, so it did not check the stored versions\n", other.Have, other.Want)
				return nil
			}
			if live != nil {
				return cmdutil.Hint(live, "the backup was written and has the same damage; keep your earlier backups, and take another after the repair")
			}
			return err
		},
	}
	cmd.Flags().StringVar(&data, "data", "", "archive the standalone server in `DIR`")
	return cmd
}

func (a *Commands) RestoreCommand() *cobra.Command {
	var data string
	cmd := &cobra.Command{
		Use:   "restore FILE",
		Short: "Restore a backup into an empty database or data directory",
		Long: `Restore a backup into an empty database. The command rejects a database that contains data.
A failed restore leaves the database empty.

` + cmdutil.EnvDatabaseURL + ` selects the database. PostgreSQL also accepts a SQLite backup, or the database in
the archive of a standalone server.
A SQLite file is created if needed. The schema is then migrated to this build's version.

The archive of a standalone server becomes the data directory in --data, which must be missing or
empty. The server then starts without flags. If the directory holds the same server without its
database, only the database is restored, and the server can keep serving its sites.

If nodes serve a version published after the backup, run gdn recover next.

The command reports the changes that were unfinished in the backup. A recovery ends them. Without
one, they are published as usual.`,
		Args: cmdutil.Args(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			url, err := a.restore(cmd.Context(), args[0], data)
			if err != nil {
				return err
			}
			a.Printf("restored %s\n", filepath.Base(args[0]))
			if err := a.raiseSerials(cmd.Context(), url); err != nil {
				return err
			}
			for line := range strings.SplitSeq(restoreNextStep(url), "\n") {
				a.Notef("%s\n", line)
			}
			if err := a.warnOfRestoredState(cmd.Context(), url); err != nil {
				return err
			}
			live, err := a.warnOfDamage(cmd.Context(), url)
			if live != nil {
				a.Notef("warning: %s\n", live.Error())
			}
			return err
		},
	}
	cmd.Flags().StringVar(&data, "data", "", "restore into the standalone data directory `DIR` (default for an archive: "+defaultDataDir+")")
	return a.envFileFlag(cmd)
}

// restore restores an archive or a database backup, and returns the URL of the database.
func (a *Commands) restore(ctx context.Context, file, data string) (url string, err error) {
	url = a.Setting("", cmdutil.EnvDatabaseURL, controlhost.DefaultDatabaseURL)
	fix := "restore into a new database: set " + cmdutil.EnvDatabaseURL + ", or move the old one away first"
	load := store.Restore
	isArchive, err := standalone.IsArchive(file)
	switch {
	case data != "" && a.Getenv(cmdutil.EnvDatabaseURL) != "":
		return "", errDataAndURL
	case errors.Is(err, fs.ErrPermission):
		return "", cmdutil.Hint(err, "only the user who made a backup can read it; give it to this user with chown")
	case err != nil:
		return "", err
	case isArchive && strings.HasPrefix(url, "postgres"):
		load = standalone.RestoreDatabase
	case isArchive:
		dir, err := a.restoreArchive(ctx, file, data)
		return datadir.DatabaseURL(dir), err
	case data == "":
	case !datadir.Exists(data):
		return "", cmdutil.Hint(fmt.Errorf("%s is not the archive of a standalone server, and %s has no %s", file, data, datadir.SecretsFile),
			"to restore a database backup, first copy the server's %s there with mode 600", datadir.SecretsFile)
	default:
		url, fix = datadir.DatabaseURL(data), "stop the server, and move "+datadir.DatabaseFile+"* away first"
	}
	switch err := load(ctx, url, file); {
	case errors.Is(err, store.ErrNotEmpty):
		return "", cmdutil.Hint(fmt.Errorf("%w; nothing was restored", err), "%s", fix)
	case err != nil:
		return "", databaseError(err)
	}
	return url, controlhost.Migrate(ctx, url)
}

// warnOfRestoredState prints what the queue and the grants of the restored and migrated
// database at url will do.
func (a *Commands) warnOfRestoredState(ctx context.Context, url string) (err error) {
	db, err := store.Open(ctx, url)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	a.Notef("warning: the restore has ended all sessions and links of the web console. Roles, passkeys, tokens, rejected edits and " +
		"required reviews are as in the backup, so repeat any later removal, revocation or rejection.\n")
	queue, err := db.Tables().Queue.Summary(ctx)
	if err != nil {
		return err
	}
	if queue.Open > 0 {
		a.Notef("warning: the backup has %s. If nodes are ahead of it, gdn recover ends and lists such changes. "+
			"Otherwise they are published as usual, or expire if they have waited for a day.\n",
			cmdutil.Count(queue.Open, "unfinished change"))
	}
	if queue.Freeze.Active() {
		a.Notef("warning: publishing was frozen when the backup was taken, and stays frozen until you run gdn change resume\n")
	}
	grants, err := db.Tables().OriginGrants.Grants(ctx)
	if err != nil {
		return err
	}
	if len(grants) > 0 {
		a.Notef("warning: origin grants are as in the backup. Check gdn origin-grant list, and repeat any later grant or revocation.\n")
	}
	return nil
}

// databaseError adds a hint when the PostgreSQL client tools are missing or too old.
func databaseError(err error) error {
	var old *store.ToolVersionError
	var missing *store.MissingToolError
	switch {
	case errors.As(err, &missing) && launcher.InContainer():
		return cmdutil.Hint(err, "the image has no PostgreSQL client; run the command on a machine that has %s and reaches the database, "+
			"and keep a copy of the keys, which the Helm chart reads from a Secret", store.PostgresTools)
	case errors.As(err, &missing):
		return cmdutil.Hint(err, "apt-get install %s", store.PostgresTools)
	case errors.As(err, &old):
		return cmdutil.Hint(err, "install the Debian package %s-%d, and put its programs first in PATH", store.PostgresTools, old.Need)
	}
	return err
}

// maxDamageWarnings limits the damaged versions that a backup or restore lists.
const maxDamageWarnings = 10

// warnOfDamage prints the damaged versions of the database at url. It returns the live version's
// damage, if any.
func (a *Commands) warnOfDamage(ctx context.Context, url string) (live, err error) {
	db, err := store.Open(ctx, url)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	report, err := db.Tables().Archive.Verify(ctx, nil)
	for i, d := range report.Damaged {
		switch {
		case d.Live:
			live = d
		case i < maxDamageWarnings:
			a.Notef("warning: %s\n", d.Error())
		}
	}
	if len(report.Damaged) > maxDamageWarnings {
		a.Notef("warning: %d versions are damaged; gdn history verify lists them\n", len(report.Damaged))
	}
	return live, err
}
