//go:build !unix

package letters

import "os"

func mayCreateIn(dir string) error {
	_, err := os.Stat(dir)
	return err
}
