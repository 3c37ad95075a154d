package function

import (
	"fmt"
	"syscall"
)

// reserve maps size zeroed bytes. Pages are allocated on first use.
func reserve(size int) ([]byte, error) {
	if size == 0 {
		return nil, nil
	}
	b, err := syscall.Mmap(-1, 0, size, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_ANON|syscall.MAP_PRIVATE|syscall.MAP_NORESERVE)
	if err != nil {
		return nil, fmt.Errorf("reserve %d bytes of memory: %w", size, err)
	}
	return b, nil
}

// discard returns b's pages to the OS and reports whether b now reads as zero.
func discard(b []byte) bool {
	return len(b) == 0 || syscall.Madvise(b, syscall.MADV_DONTNEED) == nil
}

func release(b []byte) {
	if len(b) > 0 {
		_ = syscall.Munmap(b) // cannot fail for a mapping from reserve
	}
}
