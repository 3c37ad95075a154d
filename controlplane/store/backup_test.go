package store_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/store"
)

// fillDatabase makes an operator and a few workspaces, so that there is something to find again.
func fillDatabase(t *testing.T, db *store.DB) access.Bootstrapped {
	t.Helper()
	made, err := access.Bootstrap(t.Context(), db, time.Now(), "op@example.com", "Acme")
	if err != nil {
		t.Fatal(err)
	}
	for i := range 20 {
		addWorkspace(t, t.Context(), db, fmt.Sprintf("w%02d", i))
	}
	addPasskey(t, db, made.User.ID)
	return made
}

// addPasskey gives an operator a personal session and the passkey "laptop".
func addPasskey(t *testing.T, db *store.DB, user string) {
	t.Helper()
	logins, now := db.Tables().Logins, time.Now().UTC()
	entry := func() model.AuditEntry {
		return model.AuditEntry{ID: model.NewID(), At: now, Actor: "test", Action: "test", Outcome: "ok"}
	}
	session := access.Session{Hash: [32]byte{1}, UserID: user, CreatedAt: now, ExpiresAt: now.Add(time.Hour)}
	link := access.SignInLink{Session: session, IssuerID: user}
	link.Hash, link.Link = [32]byte{2}, true
	_, err := logins.ChallengeKey(t.Context(), []byte("first"))
	err = errors.Join(err,
		logins.IssueLink(t.Context(), access.Link{SignInLink: link, Via: access.ViaRecovery, OriginID: model.NewID()}, entry()),
		logins.UseLink(t.Context(), link.Hash, session, entry()),
		logins.AddPasskey(t.Context(), session.Hash, access.Passkey{ID: "laptop", UserID: user, Credential: "{}", CreatedAt: now}, entry()))
	if err != nil {
		t.Fatal(err)
	}
}

func addWorkspace(t *testing.T, ctx context.Context, db *store.DB, name string) {
	t.Helper()
	id := fmt.Sprintf("018f0000-0000-7000-8000-%012x", time.Now().UnixNano()&0xffffffffffff)
	w := model.Workspace{ID: id, Name: name, Plan: "standard", CreatedAt: time.Now().UTC()}
	entry := model.AuditEntry{ID: strings.Replace(id, "-7000-", "-7001-", 1), At: time.Now().UTC(), Actor: "test", Action: "workspace.create", Outcome: "ok"}
	if err := db.CreateWorkspace(ctx, w, entry); err != nil && ctx.Err() == nil {
		t.Error(err)
	}
}

func workspaces(t *testing.T, db *store.DB) []string {
	t.Helper()
	var names []string
	// A slow backup gives its concurrent writer time to fill several pages.
	page := model.Page{Limit: 1000}
	for {
		found, err := db.ListWorkspaces(t.Context(), page)
		if err != nil {
			t.Fatal(err)
		}
		if len(found) == 0 {
			return names
		}
		for _, w := range found {
			names = append(names, w.Name+" "+w.ID)
		}
		page.After = found[len(found)-1].Name
	}
}

func TestBackupAndRestore(t *testing.T) {
	for _, d := range databases {
		t.Run(d.name, func(t *testing.T) {
			url := d.url(t)
			source := open(t, url)
			made := fillDatabase(t, source)
			path := filepath.Join(t.TempDir(), "backup")
			before := workspaces(t, source)

			// Somebody writes all the while: the copy is one state.
			ctx, stop := context.WithCancel(t.Context())
			var writing sync.WaitGroup
			writing.Go(func() {
				for i := 0; ctx.Err() == nil; i++ {
					addWorkspace(t, ctx, source, fmt.Sprintf("meanwhile %d", i))
				}
			})
			err := store.Backup(t.Context(), url, path)
			stop()
			writing.Wait()
			if err != nil {
				t.Fatal(err)
			}
			info, err := os.Stat(path)
			if err != nil || info.Mode().Perm() != 0o600 {
				t.Errorf("mode %v, %v; want 600", info.Mode(), err)
			}
			if err := store.Backup(t.Context(), url, path); !errors.Is(err, fs.ErrExist) {
				t.Errorf("onto a file that exists: %v", err)
			}

			fresh := d.url(t)
			if err := store.Restore(t.Context(), fresh, path); err != nil {
				t.Fatal(err)
			}
			if err := store.Restore(t.Context(), fresh, path); !errors.Is(err, store.ErrNotEmpty) {
				t.Errorf("onto what holds something: %v", err)
			}
			restored, err := store.Open(t.Context(), fresh)
			if err != nil {
				t.Fatal(err)
			}
			defer restored.Close()
			after := workspaces(t, restored)
			if len(after) < len(before) {
				t.Errorf("%d workspaces, there were %d", len(after), len(before))
			}
			names := strings.Join(after, "\n")
			for _, w := range before {
				if !strings.Contains(names, w) {
					t.Errorf("workspace %s is lost", w)
				}
			}
			if _, err := restored.UserByEmail(t.Context(), made.User.Email); err != nil {
				t.Error(err)
			}
			if k, err := restored.Tables().Logins.Passkey(t.Context(), "laptop"); err != nil || k.UserID != made.User.ID {
				t.Errorf("got the passkey %+v: %v", k, err)
			}
			// Its triggers came with it: the audit log stays append-only.
			raw := d.raw(t, fresh)
			if _, err := raw.ExecContext(t.Context(), `DELETE FROM `+map[string]string{"SQLite": "audit", "Postgres": "edge.audit"}[d.name]); err == nil {
				t.Error("the audit log of the restored database can be deleted from")
			}
			addWorkspace(t, t.Context(), restored, "new after the restore")
			leftovers, _ := filepath.Glob(filepath.Join(filepath.Dir(path), ".gdn*"))
			if len(leftovers) > 0 {
				t.Errorf("left behind: %v", leftovers)
			}
		})
	}
}

func TestBackupOfNothing(t *testing.T) {
	var schema *store.SchemaError
	for _, d := range databases {
		path := filepath.Join(t.TempDir(), "backup")
		if err := store.Backup(t.Context(), d.url(t), path); !errors.As(err, &schema) || schema.Have != 0 {
			t.Errorf("%s: %v", d.name, err)
		}
		if _, err := os.Stat(path); err == nil {
			t.Errorf("%s: there is a file", d.name)
		}
	}
}

// SQLite would apply the log of a deleted database to the restored one.
func TestRestoreRejectsLeftoverLog(t *testing.T) {
	url, dir := sqliteURL(t), t.TempDir()
	backup, target := filepath.Join(dir, "backup"), filepath.Join(dir, "restored.db")
	err := errors.Join(store.Migrate(t.Context(), url), store.Backup(t.Context(), url, backup), os.WriteFile(target+"-wal", []byte("log"), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	if err := store.Restore(t.Context(), "sqlite:"+target, backup); !errors.Is(err, store.ErrNotEmpty) {
		t.Errorf("got %v, want ErrNotEmpty", err)
	}
}
