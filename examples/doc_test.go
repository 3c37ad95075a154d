// Package examples holds sample configuration and the demos, which the integration suite runs.
package examples_test
