// Package describe turns API responses into the text that the CLI and the web console both show.
package describe
