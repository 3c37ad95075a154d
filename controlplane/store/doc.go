// Package store implements the control plane's storage on SQLite and Postgres, using database/sql and embedded
// migrations.
//
// Statements are written once in Postgres syntax and translated for SQLite. Times have microsecond
// precision. On Postgres, all tables are in the schema "edge".
package store
