// Package origintest provides origin responses for the tests of the client and the proxy.
package origintest

import (
	"strings"

	"github.com/guardyn-edge/guardyn/edge/http1"
)

// Response is a named HTTP/1.1 response in wire format.
type Response struct{ Name, Text string }

// Malformed returns responses that are invalid or that parsers could read differently. maxInterim
// is the permitted number of 1xx responses.
func Malformed(maxInterim int) []Response {
	return []Response{
		{"LF after the status line", "HTTP/1.1 200 OK\nContent-Length: 2\r\n\r\nok"},
		{"LF after a field", "HTTP/1.1 200 OK\r\nContent-Length: 2\n\r\nok"},
		{"LF for the empty line", "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\nok"},
		{"CR within a field", "HTTP/1.1 200 OK\r\nX-A: b\rContent-Length: 5\r\nContent-Length: 2\r\n\r\nok"},
		{"CR CR LF", "HTTP/1.1 200 OK\r\nContent-Length: 2\r\r\n\r\nok"},
		{"CR within the status line", "HTTP/1.1 200 O\rK\r\nContent-Length: 2\r\n\r\nok"},
		{"NUL in a field", "HTTP/1.1 200 OK\r\nX-A: b\x00c\r\nContent-Length: 2\r\n\r\nok"},
		{"NUL in the status line", "HTTP/1.1 200 \x00\r\nContent-Length: 2\r\n\r\nok"},
		{"a continued line", "HTTP/1.1 200 OK\r\nX-A: b\r\n c\r\nContent-Length: 2\r\n\r\nok"},
		{"a continued first field", "HTTP/1.1 200 OK\r\n\tX-A: b\r\nContent-Length: 2\r\n\r\nok"},
		{"space before the colon", "HTTP/1.1 200 OK\r\nContent-Length : 2\r\n\r\nok"},
		{"a name with a space", "HTTP/1.1 200 OK\r\nX A: 2\r\n\r\nok"},
		{"a field without a name", "HTTP/1.1 200 OK\r\n: 2\r\n\r\nok"},
		{"a field without a colon", "HTTP/1.1 200 OK\r\nX-A\r\n\r\nok"},
		{"both lengths", "HTTP/1.1 200 OK\r\nContent-Length: 2\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n"},
		{"both lengths, the other way", "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\nContent-Length: 2\r\n\r\n2\r\nok\r\n0\r\n\r\n"},
		{"two lengths that differ", "HTTP/1.1 200 OK\r\nContent-Length: 2\r\nContent-Length: 1\r\n\r\nok"},
		{"a list of lengths", "HTTP/1.1 200 OK\r\nContent-Length: 2, 2\r\n\r\nok"},
		{"a signed length", "HTTP/1.1 200 OK\r\nContent-Length: +2\r\n\r\nok"},
		{"a negative length", "HTTP/1.1 200 OK\r\nContent-Length: -2\r\n\r\nok"},
		{"an empty length", "HTTP/1.1 200 OK\r\nContent-Length:\r\n\r\nok"},
		{"a hexadecimal length", "HTTP/1.1 200 OK\r\nContent-Length: 0x2\r\n\r\nok"},
		{"a length beyond 2^63", "HTTP/1.1 200 OK\r\nContent-Length: 9223372036854775808\r\n\r\nok"},
		{"another coding", "HTTP/1.1 200 OK\r\nTransfer-Encoding: gzip, chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n"},
		{"a coding twice", "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n"},
		{"no coding", "HTTP/1.1 200 OK\r\nTransfer-Encoding: identity\r\n\r\nok"},
		{"a coding below HTTP/1.1", "HTTP/1.0 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n"},
		{"a vertical tab before the coding", "HTTP/1.1 200 OK\r\nTransfer-Encoding: \x0bchunked\r\n\r\n2\r\nok\r\n0\r\n\r\n"},
		{"HTTP/2", "HTTP/2.0 200 OK\r\nContent-Length: 2\r\n\r\nok"},
		{"HTTP/0.9", "<html>hello</html>\r\n"},
		{"another protocol", "SSH-2.0-OpenSSH_9.6\r\n"},
		{"an empty line first", "\r\nHTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"},
		{"a status of two digits", "HTTP/1.1 20 OK\r\n\r\n"},
		{"a status of four digits", "HTTP/1.1 2000 OK\r\n\r\n"},
		{"a status below 100", "HTTP/1.1 099 OK\r\n\r\n"},
		{"a status that is no number", "HTTP/1.1 2x0 OK\r\n\r\n"},
		{"a tab before the status", "HTTP/1.1\t200 OK\r\n\r\n"},
		{"a head of 70 KiB", "HTTP/1.1 200 OK\r\nX-A: " + strings.Repeat("a", 70<<10) + "\r\n\r\n"},
		{"257 fields", "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n" + strings.Repeat("X-A: b\r\n", http1.MaxFields) + "\r\n"},
		{"a switch that was not asked for", "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n"},
		{"interim responses without end", strings.Repeat("HTTP/1.1 102 Processing\r\n\r\n", maxInterim+1)},
		{"an interim response that is malformed", "HTTP/1.1 103 Early Hints\r\nLink : x\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"},
	}
}
