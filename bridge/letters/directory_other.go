//go:build !unix

package writable

import "os"

func mayCreateIn(dir string) error {
	_, err := os.Stat(dir)
	return err
}
