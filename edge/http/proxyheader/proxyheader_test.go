package proxyheader

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestRead(t *testing.T) {
	const (
		v2        = "\r\n\r\n\x00\r\nQUIT\n"
		addresses = "\xc0\x00\x02\x07\xc0\x00\x02\x01\x00\x09\x00\x50"
		request   = "GET / HTTP/1.1\r\n\r\n"
	)
	for _, tc := range []struct{ header, want string }{
		{"PROXY TCP4 192.0.2.7 192.0.2.1 9 80\r\n", "192.0.2.7:9"},
		{"PROXY TCP4 192.0.2.7 192.0.2.1 9 443\r\n", "192.0.2.7:9"},
		{"PROXY TCP6 2001:db8::7 2001:db8::1 9 80\r\n", "[2001:db8::7]:9"},
		{Local, "<nil>"},
		{v2 + "\x21\x11\x00\x0c" + addresses, "192.0.2.7:9"},
		{v2 + "\x21\x11\x00\x10" + addresses + "\x04\x00\x01\x00", "192.0.2.7:9"},
		{v2 + "\x20\x11\x00\x0c" + addresses, "<nil>"},
		{v2 + "\x20\x00\x00\x00", "<nil>"},
		{"", ""},
		{"PROXY TCP4 192.0.2.7 192.0.2.1 9 80\n", ""},
		{"PROXY TCP4 example.com 192.0.2.1 9 80\r\n", ""},
		{"PROXY UNKNOWN " + strings.Repeat("a", maxV1Size) + "\r\n", ""},
		{v2 + "\x21\x11\x00\x04" + addresses, ""},
		{v2 + "\x21\x11\x10\x01" + addresses + strings.Repeat("\x00", maxV2Payload), ""},
	} {
		r := iotest.HalfReader(strings.NewReader(tc.header + request))
		source, err := Read(r)
		rest, _ := io.ReadAll(r)
		if (err != nil) != (tc.want == "") || err == nil && (fmt.Sprint(source) != tc.want || string(rest) != request) {
			t.Errorf("%.60q: got %v, %v, followed by %.60q", tc.header, source, err, rest)
		}
	}
}
