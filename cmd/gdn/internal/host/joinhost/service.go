package joinhost

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
)

// Unit is the packaged service of a node.
const Unit = "guardyn-edge"

// Packaged returns the Home of the packaged service, if it is installed and systemd is running.
func Packaged() (Home, bool) {
	for _, path := range []string{"/run/systemd/system", "/usr/lib/systemd/system/" + Unit + ".service"} {
		if _, err := os.Stat(path); err != nil {
			return Home{}, false
		}
	}
	return Home{EnvFile: "/etc/guardyn/edge.env", StateDir: "/var/lib/guardyn-edge", Service: true}, true
}

// StartService starts the packaged service, now and at every boot.
func StartService(ctx context.Context) error {
	out, err := exec.CommandContext(ctx, "systemctl", "enable", "--now", Unit).CombinedOutput()
	if err != nil {
		return fmt.Errorf("systemctl enable --now %s: %w: %s", Unit, err, bytes.TrimSpace(out))
	}
	return nil
}
