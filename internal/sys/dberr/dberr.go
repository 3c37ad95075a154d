// Package dberr defines the database errors that packages without a SQL dependency must recognise.
package dberr

import "errors"

// ErrReadOnly means that the database server does not accept writes.
var ErrReadOnly = errors.New("the database server is a standby or is read-only; connect to the primary")

// ErrUnavailable means that a connection to the database could not be opened, or broke. If it broke
// during a commit, the transaction may have taken effect.
var ErrUnavailable = errors.New("the connection to the database failed")

// ErrDisk means that a write failed because of the database's storage.
var ErrDisk = errors.New("the database's disk is full or failing")
