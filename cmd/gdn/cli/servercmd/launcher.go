package servercmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/datadir"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/launcher"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/restart"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/doctor"
)

// This file fits refusals and advice to the way in which a server was started.

// LauncherOf returns the launcher, such as systemd, that started the server in dir.
func LauncherOf(ctx context.Context, dir string) launcher.Launcher {
	l, err := edgehost.RequestLauncher(ctx, dir)
	if err != nil { // it is stopped
		l = launcher.OfDirectory(dir)
		l.Standalone = datadir.Exists(dir)
	}
	return l
}

// ownLauncher describes this process as the standalone server in dir.
func (a *Commands) ownLauncher(dir string, given map[string]string) launcher.Launcher {
	l := launcher.OfProcess(a.Getenv, dir)
	l.Standalone = true
	l.Given = slices.Sorted(maps.Keys(given))
	l.Flags = map[string]string{}
	for _, f := range standaloneFlags {
		if a.Command.Flags().Changed(f.name) {
			l.Flags[f.variable] = f.name
		}
	}
	return l
}

// checkLasting refuses a restart whose settings the server's next start would overwrite.
func (a *Commands) checkLasting(l launcher.Launcher, change restart.Change) error {
	for _, name := range slices.Sorted(maps.Keys(change.Set)) {
		if l.Owns(name) && launcher.RestartFlags[name] != "" { // a key rotation has its own advice
			err := fmt.Errorf("the server gets %s at each start, so gdn restart cannot change it; nothing was changed", name)
			return cmdutil.Hint(err, "%s", l.Advise(name, change.Set[name]))
		}
	}
	// systemd sets MAINPID for the command of a reload.
	if change.Environ != nil && l.Unit != "" && a.Getenv("MAINPID") == "" {
		err := errors.New("this command's variables would last only until the service's next start; nothing was changed")
		return cmdutil.Hint(err, "set them in %s, and %s", l.Source(), l.Apply())
	}
	return nil
}

// RotatedVariables are those that gdn keys rotate saves.
var RotatedVariables = []string{cmdutil.EnvSigningKey, cmdutil.EnvNextSigningKey, cmdutil.EnvPublicKeys}

// onlySaved returns the settings that apply although the server was not started with them. It omits
// those that the operator must not be advised to clear: keys, and the steps of a recovery or a move.
func onlySaved(l launcher.Launcher, saved map[string]string) []string {
	omitted := slices.Concat(l.Given, RotatedVariables, []string{cmdutil.EnvRetiredKeys, cmdutil.EnvIdentities, cmdutil.EnvRecipient, cmdutil.EnvVisitors, cmdutil.EnvControlURL})
	names := slices.Sorted(maps.Keys(saved))
	return slices.DeleteFunc(names, func(name string) bool { return slices.Contains(omitted, name) })
}

// DescribeServer returns nil unless dir has a standalone server that reports its launcher.
func DescribeServer(ctx context.Context, dir string) *doctor.Server {
	if dir == "" {
		return nil
	}
	l, err := edgehost.RequestLauncher(ctx, dir)
	if err != nil {
		return nil
	}
	saved, err := StandaloneValues(dir)
	if err != nil {
		return &doctor.Server{Launcher: l, Err: err}
	}
	s := &doctor.Server{Launcher: l, OnlySaved: onlySaved(l, saved), HasBackupDir: saved[cmdutil.EnvBackupDir] != ""}
	s.WantsLoopback = saved[cmdutil.EnvProxyProtocol] != "" || saved[cmdutil.EnvVisitors] == edgehost.Off
	for _, name := range sharedVariables {
		if saved[name] != "" && name != cmdutil.EnvAllowedFiles { // nodes report that one
			s.Shared = append(s.Shared, name)
		}
	}
	s.Refused, s.Allow = refusedSites(ctx, dir, saved, l)
	return s
}

// refusedSites returns the live sites that a server's saved allow-lists break, and how to allow them.
// It ignores errors, because doctor's other steps also report such a site.
func refusedSites(ctx context.Context, dir string, saved map[string]string, l launcher.Launcher) (hosts []string, allow string) {
	server := &Commands{Invocation: &cmdutil.Invocation{Env: cmdutil.Env{Environ: []string{cmdutil.EnvAllowedOrigins + "=" + saved[cmdutil.EnvAllowedOrigins]}}}}
	origins, err := server.prefixes(cmdutil.EnvAllowedOrigins)
	if err != nil {
		return nil, ""
	}
	lists := edgehost.SiteSettings{Origins: origins, Files: cmdutil.SplitList(saved[cmdutil.EnvAllowedFiles]), HTTPS: true}
	check, err := edgehost.RequestSettingsCheck(ctx, dir, lists)
	if err != nil {
		return nil, ""
	}
	for _, site := range check.Refused {
		hosts = append(hosts, site.Host)
	}
	return hosts, strings.Join(waysToAllow(check, l.Advise), "; ")
}

// explainSandbox adds a hint if the restrictions of a service or a container have stopped a server.
func explainSandbox(l launcher.Launcher, err error) error {
	_, isNetwork := errors.AsType[*net.OpError](err)
	denied := l.Kind == launcher.Container && errors.Is(err, fs.ErrPermission)
	readOnly := errors.Is(err, syscall.EROFS)
	switch {
	case denied && isNetwork:
		return cmdutil.Hint(err, "the image's user gets no capabilities; run sysctl net.ipv4.ip_unprivileged_port_start=80 on the host "+
			"for --network host, or else pass that to --sysctl; use 53 for DNS")
	case denied:
		return cmdutil.Hint(err, "the container runs as user %[1]d; on the host, run chown -R %[1]d:%[2]d on the mounted directory", os.Getuid(), os.Getgid())
	case readOnly && l.Kind == launcher.Container:
		return cmdutil.Hint(err, "mount a volume at that path")
	case readOnly && l.Unit != "":
		return cmdutil.Hint(err, "the service's sandbox can write only to its own directories in /var/lib and /var/log; "+
			"add another to ReadWritePaths with systemctl edit %[1]s, and run systemctl restart %[1]s", l.Unit)
	}
	return err
}
