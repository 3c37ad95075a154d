package store_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/internal/idempotency"
)

func TestRequestKeysAreLimitedPerUser(t *testing.T) {
	for _, d := range databases {
		t.Run(d.name, func(t *testing.T) {
			keys, start := open(t, d.url(t)).Tables().RequestKeys, time.Unix(1e9, 0)
			for i := range idempotency.MaxPerUser + 2 {
				r := idempotency.Row{
					ID: fmt.Append(nil, i), UserID: "busy", Request: []byte("r"), Response: []byte("r"), At: start.Add(time.Duration(i) * time.Second),
				}
				if i == 0 {
					r.UserID = "quiet"
				}
				if err := keys.Finish(t.Context(), r); err != nil {
					t.Fatal(err)
				}
			}
			for id, want := range map[string]error{"0": nil, "1": idempotency.ErrUnknown, "2": nil} {
				if _, err := keys.Find(t.Context(), []byte(id), start.Add(-time.Second)); !errors.Is(err, want) {
					t.Errorf("key %s: got %v, want %v", id, err, want)
				}
			}
		})
	}
}
