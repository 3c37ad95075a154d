package host_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/host"
	"github.com/guardyn-edge/guardyn/bridge/source"
)

func TestConsentWithASharedSource(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		w.home.write(text(1, windowed, "s"))
		w.start()
		w.run(1, time.Minute, w.members...)
		put := func(version uint64, accept string) error {
			o := host.PutOptions{IfVersion: &version, Accept: document.List(accept)}
			_, err := w.members[0].host.Put(w.t.Context(), []byte(text(1, windowed, "s", "x")), o)
			return err
		}
		most := strings.Repeat("down:s\n", 15) + "down:x"
		for _, invalid := range []string{"all", "silent:s", "down:y", most + "\ndown:s"} {
			if err := put(1, invalid); !errors.As(err, new(*host.RefusedError)) {
				w.t.Errorf("%q gives %v", invalid, err)
			}
		}
		if err := put(7, most); !errors.Is(err, source.ErrVersion) {
			w.t.Errorf("another version gives %v", err)
		}
		if err := put(1, most); err != nil {
			w.t.Fatal(err)
		}
		w.rest(time.Minute)
		w.run(2, 0, w.members...)
		w.undoes(w.members[1], text(3, windowed, "s"), w.members...)
	})
}
