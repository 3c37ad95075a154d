package textfile_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf16"

	"github.com/guardyn-edge/guardyn/internal/text/textfile"
)

func TestReaderMatchesDecode(t *testing.T) {
	for shift := range 24 { // moves every character across the end of a buffer
		text := "\uFEFF" + strings.Repeat("x", shift) + strings.Repeat("ab\r\n\uFEFFc😀\uFEFF\rd é\n", 1500)
		wide, _ := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune(text)))
		wider, _ := binary.Append(nil, binary.BigEndian, []rune(text))
		for _, data := range [][]byte{nil, []byte(text + "\xff"), wide, wide[2:], wide[:len(wide)-1], wider} {
			want, wantErr := textfile.Decode(data)
			got, err := io.ReadAll(textfile.NewReader(iotest.HalfReader(bytes.NewReader(data))))
			if (err == nil) != (wantErr == nil) || err == nil && !bytes.Equal(got, want) {
				t.Fatalf("%s: got %d bytes, %v; want %d, %v", fmt.Sprintf("%.8q", data), len(got), err, len(want), wantErr)
			}
		}
	}
}
