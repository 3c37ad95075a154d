package joinhost

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"github.com/guardyn-edge/guardyn/cmd/gdn/host/restart"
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
func StartService(ctx context.Context) error { return systemctl(ctx, "enable", "--now", Unit) }

// Restart makes the running node read its file again, without dropping connections.
func (h Home) Restart(ctx context.Context) error {
	if h.Service { // only systemd may read the file
		return systemctl(ctx, "reload", Unit)
	}
	_, err := restart.Request(ctx, h.StateDir, restart.Change{})
	return err
}

func systemctl(ctx context.Context, args ...string) error {
	out, err := exec.CommandContext(ctx, "systemctl", args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("systemctl %s: %w: %s", strings.Join(args, " "), err, bytes.TrimSpace(out))
	}
	return nil
}
