// Package dberr defines the database errors that packages without a SQL dependency must recognise.
package dberr

import "errors"

// ErrReadOnly means that the database server does not accept writes.
var ErrReadOnly = errors.New("the database server is a standby or is read-only; connect to the primary")
