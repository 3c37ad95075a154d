package store

import (
	"bufio"
	"errors"
	"io"
	"strings"
	"testing"
)

func TestLibpqURL(t *testing.T) {
	settings := map[string]string{"search_path": "x", "options": "-c a=b"}
	for in, want := range map[string]string{
		"postgres://u:p%40ss@a:1,b/db":                    "postgres://u@a:1,b/db?",
		"postgres://a:1/db?password=p&options=-c%20a%3Db": "postgres://a:1/db?options=-c%20a%3Db",
		"postgres://u@a/db?search_path=x&sslmode=require": "postgres://u@a/db?sslmode=require",
	} {
		if got := libpqURL(in, settings); got != want {
			t.Errorf("libpqURL(%q) = %q, want %q", in, got, want)
		}
	}
}

// A row that ends like the terminator must survive wherever the buffer splits it.
func TestCopyData(t *testing.T) {
	read := func(script string) ([]byte, error) {
		return io.ReadAll(&copyData{script: bufio.NewReaderSize(strings.NewReader(script), 16)})
	}
	for n := range 40 {
		row := strings.Repeat("x", n) + `\\.` + "\n"
		if got, err := read(row + "\\.\nSELECT 1;\n"); err != nil || string(got) != row {
			t.Errorf("read %q, %v; want %q", got, err, row)
		}
		if _, err := read(row); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("without a terminator: %v", err)
		}
	}
}
