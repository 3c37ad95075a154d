// Package launcher finds out whether a terminal, systemd or a container engine has started a server, and
// words the advice about its settings for that case.
//
// A standalone server saves the variables that it starts with. systemd and a container engine pass the
// same ones at every start, so they own those settings. If the service has GUARDYN_ALLOWED_ORIGINS=A, a
// value B from gdn restart would last only until the next boot. The server therefore refuses B, and all
// advice names the service's environment.
package launcher

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

// The directories of the packaged services. The image uses the first too.
const (
	StandaloneDir = "/var/lib/guardyn"
	NodeDir       = "/var/lib/guardyn-edge"
)

var packagedUnits = map[string]string{StandaloneDir: "guardyn-standalone", NodeDir: "guardyn-edge"}

// Kind is a way to start a server.
type Kind string

// Terminal also stands for any supervisor that is not recognised.
const (
	Terminal  Kind = ""
	Systemd   Kind = "systemd"
	Container Kind = "container"
)

// Launcher describes how a server was started. It passes between builds, so fields may only be added.
type Launcher struct {
	Kind Kind `json:"kind"`
	// Unit is set only for a packaged service.
	Unit string `json:"unit"`
	// Pod means that Kubernetes has started the container.
	Pod bool `json:"pod,omitzero"`
	// Standalone means that the server saves its settings. Only then are the other fields set.
	Standalone bool `json:"standalone"`
	// Given names the variables that the start has set or cleared. Flags has the flag that did so, if any.
	Given []string          `json:"given"`
	Flags map[string]string `json:"flags"`
}

// OfProcess describes this process, which serves from dir.
func OfProcess(getenv func(string) string, dir string) Launcher {
	switch {
	case InContainer():
		return Launcher{Kind: Container, Pod: InPod(getenv)}
	// Every release passes NOTIFY_SOCKET on to its replacement. Only Type=notify sets it.
	case getenv("NOTIFY_SOCKET") != "", getenv("SYSTEMD_EXEC_PID") == fmt.Sprint(os.Getpid()):
		return Launcher{Kind: Systemd, Unit: packagedUnits[dir]}
	}
	return Launcher{}
}

// OfDirectory guesses the launcher of a server that cannot report it, such as a stopped one.
func OfDirectory(dir string) Launcher {
	switch {
	case InContainer():
		return Launcher{Kind: Container}
	case packagedUnits[dir] != "":
		return Launcher{Kind: Systemd, Unit: packagedUnits[dir]}
	}
	return Launcher{}
}

// InContainer reports whether this is the main process of a container, or any process in the image,
// which has no shell. A shell in a development container counts as a terminal.
func InContainer() bool {
	_, err := os.Stat("/bin/sh")
	return runtime.GOOS == "linux" && (os.Getpid() == 1 || errors.Is(err, fs.ErrNotExist))
}

// Owns reports whether only the launcher can give a variable a lasting value. A container owns them all,
// because gdn restart cannot replace its process.
func (l Launcher) Owns(variable string) bool {
	return l.Kind == Container || (l.Kind == Systemd && slices.Contains(l.Given, variable))
}

// Source names the place where the operator edits the server's variables.
func (l Launcher) Source() string {
	switch {
	case l.Kind == Container:
		return "the container's environment"
	case l.Unit != "":
		return "/etc/guardyn/" + strings.TrimPrefix(l.Unit, "guardyn-") + ".env"
	case l.Kind == Systemd:
		return "the service's environment"
	case l.Standalone:
		return "the server's settings.env"
	}
	return "the node's environment"
}

// Apply returns the instruction that makes an edit of Source take effect.
func (l Launcher) Apply() string {
	switch {
	case l.Pod:
		return "replace its pod"
	case l.Kind == Container:
		return "recreate it (docker compose up -d)"
	case l.Unit != "":
		return "run systemctl reload " + l.Unit
	case l.Kind == Systemd:
		return "run systemctl reload UNIT, or restart if it has no ExecReload"
	case l.Standalone:
		return "run gdn restart"
	}
	return "restart it"
}

// RestartFlags has the flags of gdn restart, by variable.
var RestartFlags = map[string]string{
	"GUARDYN_ALLOWED_ORIGINS": "allow-origins",
	"GUARDYN_ALLOWED_FILES":   "allow-files",
	"GUARDYN_VISITORS":        "visitors",
}

// Advise returns instructions for setting a variable permanently. "" restores the default.
func (l Launcher) Advise(variable, value string) string {
	if l.Pod && !l.Standalone { // the chart has no standalone server
		return AdviseChart(variable, value)
	}
	takesRestartFlags := l.Kind == Terminal && l.Standalone
	if flag := RestartFlags[variable]; flag != "" && value != "" && takesRestartFlags {
		return "run " + remedy.Line("restart", "--"+flag, value)
	}
	if flag := l.Flags[variable]; flag != "" && l.Kind != Terminal { // it would override the variable
		return fmt.Sprintf("set %s in the command that starts the server, and stop and start it", remedy.Quote("--"+flag+"="+value))
	}
	return fmt.Sprintf("set %s=%s in %s, and %s", variable, value, l.Source(), l.Apply())
}

// AdviseClearing explains how to clear one variable. Among several it names none, because a pasted
// example could move a listener.
func (l Launcher) AdviseClearing(variables []string) string {
	if len(variables) == 1 {
		return l.Advise(variables[0], "")
	}
	return l.Advise("NAME", "")
}

// AdviseRemoval explains how to delete a standalone server's variable, for a release that would
// refuse even an empty one.
func (l Launcher) AdviseRemoval(variable string) string {
	switch {
	case l.Kind == Container: // the image has no editor
		return l.Advise(variable, "") + "; then delete that line, and recreate it again"
	case l.Kind == Systemd:
		return fmt.Sprintf("delete it from both %s and the server's settings.env, and %s", l.Source(), l.Apply())
	case slices.Contains(l.Given, variable): // gdn restart would pass it on
		return fmt.Sprintf("delete it from %s, stop the server, and start it without that flag or variable", l.Source())
	}
	return fmt.Sprintf("delete it from %s, and %s", l.Source(), l.Apply())
}
