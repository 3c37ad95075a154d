package api

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
)

// manyLines returns a text of many blocks.
func manyLines() (text []byte) {
	for i := range 200_000 {
		text = fmt.Appendf(text, "line %d\n", i)
	}
	return append(text, "unfinished"...)
}

func TestPackedTextIsSentWhileItIsWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		text := manyLines()
		var got bytes.Buffer
		err := sendPacked(&got, func(w io.Writer) error {
			_, err := w.Write(text[:len(text)/2])
			synctest.Wait()
			if got.Len() == 0 {
				t.Error("nothing was sent after half of the text")
			}
			_, rest := w.Write(text[len(text)/2:])
			return errors.Join(err, rest)
		})
		if err != nil || !bytes.Equal(got.Bytes(), text) {
			t.Errorf("sent %d of %d bytes, with the error %v", got.Len(), len(text), err)
		}
	})
}

func TestPackedTextReportsAFailureOfEitherSide(t *testing.T) {
	failure := errors.New("failed")
	if err := sendPacked(io.Discard, func(io.Writer) error { return failure }); !errors.Is(err, failure) {
		t.Errorf("got %v from a producer that failed", err)
	}
	synctest.Test(t, func(t *testing.T) {
		reader, stalled := io.Pipe()
		err := sendPacked(stalled, func(w io.Writer) error {
			defer reader.CloseWithError(failure)
			for line := range bytes.Lines(manyLines()) { // deadlocks if a write waits for the reader
				if _, err := w.Write(line); err != nil {
					return err
				}
			}
			return nil
		})
		if !errors.Is(err, failure) {
			t.Errorf("got %v from a reader that left", err)
		}
	})
}
