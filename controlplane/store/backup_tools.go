package store

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// PostgresTools is the Debian package that has pg_dump and pg_restore.
const PostgresTools = "postgresql-client"

// MissingToolError reports that pg_dump or pg_restore is not installed.
type MissingToolError struct{ Tool string }

func (e *MissingToolError) Error() string {
	return fmt.Sprintf("%s is not installed: install the Debian package %s, at the server's version or newer", e.Tool, PostgresTools)
}

// ToolVersionError reports that pg_dump is too old for a server, or pg_restore for a backup.
type ToolVersionError struct {
	Tool       string
	Have, Need int // major versions
}

func (e *ToolVersionError) Error() string {
	return fmt.Sprintf("%s is version %d, but version %d or newer is required", e.Tool, e.Have, e.Need)
}

var majorVersion = regexp.MustCompile(`\d+`)

func toolVersion(ctx context.Context, tool string) (int, error) {
	out, err := runPostgresTool(ctx, tool, "--version")
	if err != nil {
		return 0, err
	}
	version, err := strconv.Atoi(string(majorVersion.Find(out)))
	if err != nil {
		return 0, fmt.Errorf("%s --version printed no version number: %.80q", tool, out)
	}
	return version, nil
}

// checkDumpTool compares the major versions of pg_dump and the server.
func (db *DB) checkDumpTool(ctx context.Context, warn func(string)) error {
	tool, err := toolVersion(ctx, "pg_dump")
	if err != nil {
		return err
	}
	var server int
	err = db.reader.QueryRowContext(ctx, `SELECT current_setting('server_version_num')::int / 10000`).Scan(&server)
	switch {
	case err != nil:
		return fmt.Errorf("read the server's version: %w", err)
	case tool < server:
		return &ToolVersionError{Tool: "pg_dump", Have: tool, Need: server}
	case tool > server:
		warn(fmt.Sprintf("pg_dump %d is newer than the server (version %d); "+
			"to restore this backup, run gdn restore with pg_restore %[1]d or newer", tool, server))
	}
	return nil
}

// checkRestoreTool returns a *ToolVersionError if pg_restore predates the archive's format.
func checkRestoreTool(ctx context.Context, backup string) error {
	have, err := toolVersion(ctx, "pg_restore")
	if err != nil {
		return err
	}
	f, err := os.Open(backup)
	if err != nil {
		return err
	}
	defer f.Close()
	var format [2]byte // major and minor
	if _, err := f.ReadAt(format[:], int64(len(postgresMagic))); err != nil {
		return fmt.Errorf("%s: the backup is damaged: %w", backup, err)
	}
	introducedIn := map[[2]byte]int{{1, 14}: 12, {1, 15}: 16, {1, 16}: 17}
	if need := introducedIn[format]; have < need {
		return &ToolVersionError{Tool: "pg_restore", Have: have, Need: need}
	}
	return nil
}

// maxToolError limits how many characters of a tool's stderr are included in an error.
const maxToolError = 4 << 10

// runPostgresTool returns the output of a PostgreSQL client program.
func runPostgresTool(ctx context.Context, tool string, args ...string) ([]byte, error) {
	var out bytes.Buffer
	err := streamPostgresTool(ctx, &out, nil, tool, args...)
	return out.Bytes(), err
}

// streamPostgresTool runs a program from PATH until it exits or ctx ends. A nil env inherits this
// process's environment.
func streamPostgresTool(ctx context.Context, out io.Writer, env []string, tool string, args ...string) error {
	program, err := exec.LookPath(tool)
	if err != nil {
		return &MissingToolError{Tool: tool}
	}
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env, cmd.Stdout, cmd.Stderr = env, out, &stderr
	if err := cmd.Run(); err != nil {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		return fmt.Errorf("%s: %w: %.*s", tool, err, maxToolError, bytes.TrimSpace(stderr.Bytes()))
	}
	return nil
}

// urlPassword matches a URL up to the end of its password. Package url cannot parse every list of
// hosts that PostgreSQL accepts.
var urlPassword = regexp.MustCompile(`^(\w+://[^:/]*):[^/]*@`)

// libpqURL removes the password from a URL, along with the parameters that pgx accepts but libpq
// rejects: driver options and server settings.
func libpqURL(rawURL string, serverSettings map[string]string) string {
	base, query, _ := strings.Cut(rawURL, "?")
	pairs := slices.DeleteFunc(strings.Split(query, "&"), func(pair string) bool {
		key, _, _ := strings.Cut(pair, "=")
		key, _ = url.QueryUnescape(key)
		switch key {
		case "", "password", "default_query_exec_mode", "statement_cache_capacity", "description_cache_capacity":
			return true
		case "application_name", "options":
			return false
		}
		_, isSetting := serverSettings[key]
		return isSetting
	})
	return urlPassword.ReplaceAllString(base, "$1@") + "?" + strings.Join(pairs, "&")
}
