package memfile

import (
	"os"

	"golang.org/x/sys/unix"
)

// create returns nil if it fails.
func create(body []byte) *os.File {
	const name = "guardyn-body"
	fd, err := unix.MemfdCreate(name, unix.MFD_CLOEXEC)
	if err != nil {
		return nil
	}
	file := os.NewFile(uintptr(fd), name)
	if _, err := file.Write(body); err != nil {
		file.Close()
		return nil
	}
	return file
}
