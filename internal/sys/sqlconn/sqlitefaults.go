package sqlconn

import (
	"errors"
	"slices"

	"modernc.org/sqlite"
	sqlite3 "modernc.org/sqlite/lib"
)

// SQLiteDamaged reports whether err means that a SQLite file is corrupt.
func SQLiteDamaged(err error) bool {
	return hasSQLiteCode(err, sqlite3.SQLITE_CORRUPT, sqlite3.SQLITE_NOTADB)
}

// SQLiteUnwritable reports whether err means that SQLite's disk is full, failing or read-only.
func SQLiteUnwritable(err error) bool {
	return hasSQLiteCode(err, sqlite3.SQLITE_FULL, sqlite3.SQLITE_IOERR, sqlite3.SQLITE_CANTOPEN, sqlite3.SQLITE_READONLY)
}

func hasSQLiteCode(err error, primary ...int) bool {
	lite, ok := errors.AsType[*sqlite.Error](err)
	return ok && slices.Contains(primary, lite.Code()&0xff)
}
