// Package socket reduces the CPU cost of TCP reads and writes in the proxy and the bridge.
package socket
