// Package compat checks the working tree against the last release, and the stored data of all.
// Run it with "make compat".
//
//   - The Go API of the public packages is compared with apidiff, and by the members of every type
//     that a program can reach. The release's examples, and programs written for it, must still run.
//   - The new binary must accept each released command, flag and variable.
//   - Routes, JSON fields and metrics are read from the operator's OpenAPI document, from
//     declarations in the source, and from running processes.
//   - Exit codes and error codes are read from the source, and from the results of one script of
//     succeeding and failing commands.
//   - The new binary opens and uses the stored data of each release: databases, backups, node state,
//     standalone directories, bridge state and Terraform state. Holds, reviews, bakes and waiting
//     updates must continue.
//   - Released and new nodes complete a trial under each control plane. They also sign a zone with
//     the same key and accept dynamic updates. A rolling upgrade in either order fails no request.
//
// removed_test.go lists what has been removed on purpose.
//
// The plain tests need only Go. They compare the current build with the interface and the data
// that the released builds wrote to testdata/released. The integration tests also use PostgreSQL,
// DynamoDB Local, apidiff and the released binaries, which they build from the Git history.
// The tag allreleases adds slow tests of stored data, which build earlier releases or run OpenTofu.
//
// "make compat-fixtures" rewrites testdata/released by running the last release on
// testdata/input. Run it after adding a release or changing the input, never to fix a failure.
// The keys and tokens in the fixtures are generated for that run and protect nothing.
package compat
