// Package compat checks the working tree against every release. Run it with "make compat".
//
// The plain tests need only Go. They compare the current build with the interface and the data
// that each released build wrote to testdata/released. The integration tests also use PostgreSQL,
// DynamoDB Local, apidiff and the released binaries, which they build from the Git history.
// The tag allreleases adds the slow tests that a landing leaves out: most that build earlier
// releases, and the one that runs OpenTofu.
//
// "make compat-fixtures" rewrites testdata/released by running the last release on
// testdata/input. Run it after adding a release or changing the input, never to fix a failure.
// The keys and tokens in the fixtures are generated for that run and protect nothing.
package compat
