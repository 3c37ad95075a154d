// Package testsqlite gives each test its own copy of a SQLite database that is prepared once.
package testsqlite

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"
)

// Template is a prepared database. Copying it is much faster than running migrations.
type Template struct {
	content func() ([]byte, error)
}

// NewTemplate returns a template that calls prepare on first use. prepare must close its connections.
func NewTemplate(prepare func(ctx context.Context, url string) error) *Template {
	return &Template{sync.OnceValues(func() ([]byte, error) {
		dir, err := os.MkdirTemp("", "guardyn-sqlite-")
		if err != nil {
			return nil, err
		}
		defer os.RemoveAll(dir)
		path := filepath.Join(dir, "guardyn.db")
		if err := prepare(context.Background(), "sqlite:"+path); err != nil {
			return nil, err
		}
		if entries, err := os.ReadDir(dir); err != nil || len(entries) != 1 {
			return nil, errors.Join(err, errors.New("the template is not a single file: close all connections"))
		}
		return os.ReadFile(path)
	})}
}

// URL returns the URL of a new copy that is removed when the test ends.
func (m *Template) URL(t testing.TB) string {
	t.Helper()
	content, err := m.content()
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "guardyn.db")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return "sqlite:" + path
}
