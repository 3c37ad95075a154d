package fleettest_test

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/crypto/bcrypt"

	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

// failWrites keeps a node from writing its state, and leaves its snapshots readable.
func (f fleet) failWrites(n *rig.Node) (repair func()) {
	state := filepath.Join(n.StateDir(), "state.json")
	f.Must(nil, os.Remove(state))
	f.Must(nil, os.Mkdir(state, 0o700))
	return func() { f.Must(nil, os.Remove(state)) }
}

func TestNewPasswordReachesANodeThatCannotWrite(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 2)
		f.succeeds("site add www.example.com --no-tls --now --origin " + f.Origin("page"))
		repair := f.failWrites(f.Nodes[1])
		hash, err := bcrypt.GenerateFromPassword([]byte("secret"), bcrypt.MinCost)
		f.Must(hash, err)
		protect := "site set www.example.com --now --htpasswd " + f.saveFile("users", "ann:"+string(hash))
		result := f.succeeds(protect + f.isRefused(protect, "--accept="))
		f.visit(wwwURL, http.StatusUnauthorized, f.Nodes...)
		wantText(t, result, "live on 2 nodes", "disk_failed")
		f.prints([]string{"status"}, "edge-2", "disk_failed")

		wantText(t, f.succeeds("record add example.com a TXT 1 --now"), "live on 2 nodes", "disk_failed")
		f.succeeds("record add example.com b TXT 1")
		f.prints([]string{"apply", "--direct", "--wait"}, "disk_failed")

		repair()
		elapse(time.Minute)
		f.Disconnect("edge-2")
		f.Nodes[1].Stop()
		f.Nodes[1].Start()
		f.visit(wwwURL, http.StatusUnauthorized, f.Nodes...)
	})
}
