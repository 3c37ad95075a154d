//go:build !unix

package edgehost

func openFileLimit() int { return 0 }
