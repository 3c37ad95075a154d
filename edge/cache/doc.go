// Package cache implements a size-limited, in-memory shared HTTP cache (RFC 9111). It is
// independent of any server: callers supply a status, headers and body, and retrieve an [Object].
package cache
