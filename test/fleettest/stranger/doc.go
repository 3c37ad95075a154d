// Package stranger tests that Guardyn does not open a protected page by itself. People give random
// commands to a simulated fleet, while a stranger and a signed-in visitor request every page.
//
// Each origin marks its pages. The test fails in these cases:
//
//   - The stranger gets a marker that no person's command has opened. oracle_test.go and
//     hold_test.go define the pages that each command may open.
//   - A node serves something other than the live version, or a result counts a node that does not
//     serve its change.
//   - A held node lacks a later protection, and does not report held_behind.
//   - The undo that a warning offers leaves the rule that it names.
//   - An undo drops or publishes an unrelated saved edit, or a discard leaves a saved page unprotected.
//   - An edit with --now publishes or drops a draft, or serves a page without its saved protection.
//   - A kind of step never takes effect.
//
// A failure prints its seed and steps. A seed fixes the people's choices but not the fleet's
// timing, so repeating a failure can need -count. The test uses no files, cached responses, rate
// limits or wildcard hosts.
//
// The test has its own model of what protects a page. It must not use the product's packages
// exposure and decision, or it would share their mistakes.
package stranger
