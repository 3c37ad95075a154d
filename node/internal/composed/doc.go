// Package composed tests the check of protected pages against a node. Package exposure predicts what
// a node serves, and this test finds the cases in which that prediction misses an opening.
//
// Each seed generates a short history of one zone. The product's own functions then compose content
// from it: an undo, a bake's rollback, a hold, a part of a draft, a partial discard and an edit
// with --now. A stranger requests every page from the real proxy, in memory. Each resource has a
// marker, which is private in a version if the stranger gets it only once that version's
// protections are removed.
//
// The test fails if the stranger gets a private marker and the check has not objected. It also fails
// if a kind of edit never changes what is served, or a kind of content never needs its objection.
// With -v, it counts the objections that protect nothing.
//
// Nothing is replayed, as after a restart. The stranger has no password, and is in no address list
// unless that has a very wide range. The package is below node because the code of holds is internal.
package composed
