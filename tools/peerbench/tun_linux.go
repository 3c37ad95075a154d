package main

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// openTun attaches to tunDevice. Each read and write is one IP packet.
func openTun() (*os.File, error) {
	request, err := unix.NewIfreq(tunDevice)
	if err != nil {
		return nil, err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("open /dev/net/tun: %w", err)
	}
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		unix.Close(fd)
		return nil, fmt.Errorf("attach to %s: %w", tunDevice, err)
	}
	return os.NewFile(uintptr(fd), tunDevice), nil
}
