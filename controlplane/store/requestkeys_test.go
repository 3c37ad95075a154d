package store_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/idempotency"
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

func TestAnAttemptThatChangesNothingKeepsTheFirstResponse(t *testing.T) {
	for _, d := range databases {
		t.Run(d.name, func(t *testing.T) {
			db := open(t, d.url(t))
			keys, r := db.Tables().RequestKeys, idempotency.Request{Secret: "secret", Key: "key", UserID: "user", At: time.Unix(1e9, 0)}
			res, err := idempotency.Do(t.Context(), keys, r, func(context.Context) ([]byte, error) {
				_, err := idempotency.Do(t.Context(), keys, r, func(ctx context.Context) ([]byte, error) {
					return []byte("created"), db.Append(ctx, auditEntry(""))
				})
				return []byte("already exists"), err
			})
			if err != nil || string(res.Response) != "created" || !res.Replayed {
				t.Errorf("got %q, replayed %t, %v", res.Response, res.Replayed, err)
			}
		})
	}
}
