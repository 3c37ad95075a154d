// Package compat checks the working tree against the last release. Run it with "make compat".
//
// The plain tests need only Go. They compare the current build with the interface and the data
// that the released build wrote to testdata/released. The integration tests also use PostgreSQL,
// DynamoDB Local, apidiff and the released binary, which they build from the Git history.
//
// "make compat-fixtures" rewrites testdata/released by running the released binary on
// testdata/input. Run it after changing the release constant or the input, never to fix a failure.
// The keys and tokens in the fixtures are generated for that run and protect nothing.
package compat
