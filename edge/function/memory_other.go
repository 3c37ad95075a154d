//go:build !linux

package function

// reserve allocates size zeroed bytes.
func reserve(size int) ([]byte, error) { return make([]byte, size), nil }

// discard zeroes b.
func discard(b []byte) bool {
	clear(b)
	return true
}

func release([]byte) {}
