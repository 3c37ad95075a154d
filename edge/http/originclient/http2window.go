//lint:file-ignore SA1019 net/http's replacement pools connections by address, not by zone.

package originclient

import (
	"encoding/binary"
	"io"
	"net"
	"net/http"
	"slices"
	"time"

	"golang.org/x/net/http2"
)

// All streams of a connection to an origin have the same receive window, which cannot change. A near
// origin needs only baseWindow. A distant one gets connections with a wider window, whose streams are
// charged to the node's budget. A request that cannot pay uses a connection with baseWindow.
const (
	baseWindow = 128 << 10
	maxWindow  = 4 << 20
	// streamRate is the speed, in bytes a second, for which a window is sized.
	streamRate = 64 << 20
)

func windowFor(roundTrip time.Duration) int {
	inTransit := int(min(roundTrip.Seconds()*streamRate, maxWindow))
	return max(inTransit, baseWindow)
}

// newTransport returns a transport whose streams have the given receive window.
func newTransport(window int) (*http2.Transport, error) {
	// The library takes this setting only from net/http's configuration.
	return http2.ConfigureTransports(&http.Transport{HTTP2: &http.HTTP2Config{MaxReceiveBufferPerStream: window}})
}

const (
	frameHeaderSize = 9
	settingSize     = 6
)

// smallFrames lowers the frame size in the SETTINGS frame with which an origin begins. The library
// holds a buffer of that size, up to 512 KiB, for each request body, however slow it is.
type smallFrames struct {
	net.Conn
	first []byte // what is left of that frame
	begun bool
}

// Read implements net.Conn.
func (c *smallFrames) Read(p []byte) (int, error) {
	if !c.begun {
		c.begun = true
		if err := c.readSettings(); err != nil {
			return 0, err
		}
	}
	if len(c.first) == 0 {
		return c.Conn.Read(p)
	}
	n := copy(p, c.first)
	c.first = c.first[n:]
	return n, nil
}

func (c *smallFrames) readSettings() error {
	c.first = make([]byte, frameHeaderSize)
	if _, err := io.ReadFull(c.Conn, c.first); err != nil {
		return err
	}
	length := int(binary.BigEndian.Uint32(c.first) >> 8)
	if http2.FrameType(c.first[3]) != http2.FrameSettings || length > bufferSize || length%settingSize != 0 {
		return nil // the library reports it
	}
	settings := make([]byte, length)
	if _, err := io.ReadFull(c.Conn, settings); err != nil {
		return err
	}
	for setting := range slices.Chunk(settings, settingSize) {
		id, value := http2.SettingID(binary.BigEndian.Uint16(setting)), binary.BigEndian.Uint32(setting[2:])
		if id == http2.SettingMaxFrameSize {
			binary.BigEndian.PutUint32(setting[2:], min(value, bufferSize))
		}
	}
	c.first = append(c.first, settings...)
	return nil
}
