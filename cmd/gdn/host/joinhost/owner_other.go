//go:build !unix

package joinhost

import "io/fs"

func restoreOwner(string, fs.FileInfo) error { return nil }
