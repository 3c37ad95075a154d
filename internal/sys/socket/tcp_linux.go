package socket

import (
	"time"

	"golang.org/x/sys/unix"
)

func limitUnsent(fd uintptr, n int) {
	// Without the option, the connection works as on other systems.
	_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, n)
}

func allowUnsent(fd uintptr) {
	// 4 MiB is Linux's default maximum for a send buffer. With this limit, the kernel wakes the writer
	// when half of the buffer is free. Without one, it does so at a third, and so more often.
	_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, 4<<20)
}

func writeAhead(fd uintptr, p []byte) int {
	n, err := unix.SendmsgN(int(fd), p, nil, nil, unix.MSG_MORE|unix.MSG_DONTWAIT|unix.MSG_NOSIGNAL)
	if err != nil { // the caller's own write then waits, or reports the error
		return 0
	}
	return n
}

func roundTrip(fd uintptr) time.Duration {
	info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return 0
	}
	return time.Duration(info.Min_rtt) * time.Microsecond
}

func sendRate(fd uintptr) int64 {
	info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil || info.Rtt == 0 {
		return 0
	}
	window := int64(info.Snd_cwnd) * int64(info.Snd_mss)
	return window * int64(time.Second/time.Microsecond) / int64(info.Rtt)
}

// writable polls fd without waiting. If it returns false, the kernel later wakes Go's poller.
func writable(fd uintptr) bool {
	ready, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}, 0)
	return ready > 0 || err != nil
}
