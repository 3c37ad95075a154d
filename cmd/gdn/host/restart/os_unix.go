//go:build unix

package restart

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/signal"

	"golang.org/x/sys/unix"
)

func notifySignals(hangup, upgrade chan<- os.Signal) error {
	signal.Notify(hangup, unix.SIGHUP)
	signal.Notify(upgrade, unix.SIGUSR2)
	return nil
}

func closeOnExec(fd int) { unix.CloseOnExec(fd) }

func duplicate(fd int) (int, error) { return unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0) }

func inheritChannel() *channel { return newChannel(os.NewFile(channelFD, "handover")) }

// startDetached starts a program through a shell that exits immediately. The program thus becomes a
// child of systemd, which would otherwise not notice it crashing while this process drains.
func startDetached(args, environ []string, sockets []*os.File) (*os.Process, *channel, error) {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err != nil {
		return nil, nil, err
	}
	closeOnExec(pair[0])
	closeOnExec(pair[1])
	ours, theirs := os.NewFile(uintptr(pair[0]), "handover"), os.NewFile(uintptr(pair[1]), "handover")
	defer ours.Close()
	defer theirs.Close()
	pidReader, pidWriter, err := os.Pipe()
	if err != nil {
		return nil, nil, err
	}
	defer pidReader.Close()
	defer pidWriter.Close()

	cmd := exec.Command("/bin/sh", append([]string{"-c", `"$@" 4>&- & echo $! >&4`, "sh"}, args...)...)
	cmd.Env, cmd.Stdout, cmd.Stderr = environ, os.Stdout, os.Stderr
	cmd.ExtraFiles = append([]*os.File{theirs, pidWriter}, sockets...)
	if err := cmd.Run(); err != nil {
		return nil, nil, err
	}
	var pid int
	if _, err := fmt.Fscanln(pidReader, &pid); err != nil {
		return nil, nil, err
	}
	process, err := os.FindProcess(pid)
	if err != nil {
		return nil, nil, err
	}
	conn, err := net.FileConn(ours)
	if err != nil {
		return nil, nil, err
	}
	return process, newChannel(conn), nil
}
