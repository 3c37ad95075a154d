//go:build unix

package sqlconn

import (
	"context"
	"database/sql"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

func succeeds(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func openWriter(t *testing.T, path string) *sql.DB {
	writer, reader, err := SQLite(t.Context(), path, nil)
	succeeds(t, err)
	succeeds(t, reader.Close())
	t.Cleanup(func() { _ = writer.Close() })
	_, err = writer.Exec(`CREATE TABLE IF NOT EXISTS item (n INTEGER)`)
	succeeds(t, err)
	return writer
}

func commitRow(t *testing.T, writer *sql.DB) {
	tx, err := writer.Begin()
	succeeds(t, err)
	_, err = tx.Exec(`INSERT INTO item VALUES (1)`)
	succeeds(t, err)
	succeeds(t, tx.Commit())
}

// startAlone returns a pool that has found itself to be the only user of a new database.
func startAlone(t *testing.T) (writer *sql.DB, path string) {
	path = filepath.Join(t.TempDir(), "db")
	writer = openWriter(t, path)
	wantAloneAfter(t, writer, time.Minute, false) // nothing watches yet
	go WatchSharing(t.Context(), writer)
	wantAloneAfter(t, writer, aloneAfter, true)
	return writer, path
}

func wantAloneAfter(t *testing.T, writer *sql.DB, d time.Duration, want bool) {
	t.Helper()
	<-time.After(d)
	synctest.Wait()
	if got := Sharing(writer).Alone(); got != want {
		t.Fatalf("alone after %s: %t, want %t", d, got, want)
	}
}

func TestOwnCommitsNotifyReaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		writer, _ := startAlone(t)
		reads := Sharing(writer).NewReader()
		reads.Begin()
		commitRow(t, writer)
		if !reads.Begin() {
			t.Error("a commit did not make the reader due")
		}
		began := time.Now()
		<-reads.Due()
		if rested := time.Since(began); rested != longestRest {
			t.Errorf("the reader rested for %s, want %s", rested, longestRest)
		}
	})
}

func TestBriefVisitOfAnotherWriterIsNoticed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		writer, path := startAlone(t)
		for _, ownCommitFollows := range []bool{false, true} {
			other := openWriter(t, path)
			commitRow(t, other)
			succeeds(t, other.Close())
			if ownCommitFollows {
				commitRow(t, writer)
			}
			wantAloneAfter(t, writer, sharingCheck, false)
			wantAloneAfter(t, writer, aloneAfter, true)
		}
	})
}

func TestWatchFollowsANewIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		writer, path := startAlone(t)
		writer.SetMaxIdleConns(0) // closes the last connection
		other := openWriter(t, path)
		wantAloneAfter(t, writer, time.Minute, true)
		commitRow(t, other)
		wantAloneAfter(t, writer, sharingCheck, false)
	})
}

func TestAnotherProcessIsNoticedWithoutAWrite(t *testing.T) {
	const variable = "SQLCONN_TEST_DATABASE"
	if path := os.Getenv(variable); path != "" { // this is the other process
		openWriter(t, path)
		if !openWALIndex(path).lockedByOthers() {
			t.Error("the first process has lost its lock")
		}
		_, _ = os.Stdout.WriteString(".")
		_, _ = io.Copy(io.Discard, os.Stdin)
		return
	}
	synctest.Test(t, func(t *testing.T) {
		writer, path := startAlone(t)

		// A second watcher in this process counts too, and its end must not release SQLite's locks.
		ctx, stop := context.WithCancel(t.Context())
		second := openWriter(t, path)
		go WatchSharing(ctx, second)
		wantAloneAfter(t, writer, time.Minute, false)
		stop()
		wantAloneAfter(t, writer, aloneAfter, true)
		succeeds(t, second.Close())

		other := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		other.Env = append(os.Environ(), variable+"="+path)
		input, err := other.StdinPipe()
		succeeds(t, err)
		output, err := other.StdoutPipe()
		succeeds(t, err)
		succeeds(t, other.Start())
		_, err = output.Read(make([]byte, 1))
		succeeds(t, err)
		wantAloneAfter(t, writer, sharingCheck, false)
		wantAloneAfter(t, writer, time.Minute, false)
		succeeds(t, input.Close())
		succeeds(t, other.Wait())
		wantAloneAfter(t, writer, aloneAfter, true)
	})
}
