package edgehost

import (
	"bytes"
	"crypto/sha256"
	"fmt"

	"github.com/guardyn-edge/guardyn/internal/sys/durable"
)

// removalFile holds the SHA-256 of the token of a node that was removed. A retired server that
// reboots behind a closed firewall then does not return to its load balancer.
const removalFile = "removed"

// removalMark stores whether the node with a given token was removed.
type removalMark struct {
	dir   *durable.Dir
	token string
}

func (m removalMark) content() []byte {
	return fmt.Appendf(nil, "%x\n", sha256.Sum256([]byte(m.token)))
}

// isSet is false if the file is unreadable, or belongs to an earlier token.
func (m removalMark) isSet() bool {
	want := m.content()
	stored, err := m.dir.Read(removalFile, int64(len(want)))
	return err == nil && bytes.Equal(stored, want)
}

func (m removalMark) set(removed bool) error {
	if removed {
		return m.dir.Write(removalFile, m.content())
	}
	return m.dir.Remove(removalFile)
}
