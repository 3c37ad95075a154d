//go:build !unix

package originclient

// peek assumes that the connection is open. A closed one is detected on use.
func (c *conn) peek(uintptr) { c.alive = true }
