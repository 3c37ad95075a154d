// Package socket tunes the TCP connections of the proxy and the bridge, and reduces the CPU cost of
// their reads and writes.
package socket
