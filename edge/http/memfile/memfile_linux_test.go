package memfile

import (
	"bytes"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

func TestReadersShareAMirror(t *testing.T) {
	var all Mirrors
	body := bytes.Repeat([]byte("0123456789"), minSize)
	file, release := all.Open(body)
	defer release()
	_, releaseOther := all.Open(body)
	releaseOther()
	if got, err := io.ReadAll(io.NewSectionReader(file, 0, maxBytes)); err != nil || !bytes.Equal(got, body) {
		t.Fatalf("read %d bytes: %v", len(got), err)
	}
	if all.bytes != len(body) {
		t.Errorf("the mirrors of one body hold %d bytes", all.bytes)
	}
}

func TestMirrorsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var all Mirrors
		large, other := make([]byte, maxBytes), make([]byte, minSize)
		mirror, release := all.Open(large)
		time.Sleep(3 * retention)
		if file, _ := all.Open(other); file != nil {
			t.Error("a mirror that a slow client uses does not count")
		}
		release()
		time.Sleep(2 * retention)
		synctest.Wait()
		if _, err := mirror.Stat(); all.bytes != 0 || err == nil {
			t.Errorf("%d bytes remain, and the file reports %v", all.bytes, err)
		}
	})
}
