// Package archtest checks import rules and forbidden file content across the repository.
package archtest
