//go:build !unix

package web

// peek assumes that the connection is open. A closed one is detected on use.
func (c *originConn) peek(uintptr) { c.calm = true }
