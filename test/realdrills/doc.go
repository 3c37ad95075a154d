// Package realdrills publishes ordinary and harmful changes in front of WordPress, DokuWiki and the
// Django admin, and reports what the safeguards did. Only "make drills-real" runs its tests.
package realdrills
