// Package lint finds records, rules and site options that are valid, but probably mistakes.
package lint
