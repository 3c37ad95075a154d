package store_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

func TestActivityDoesNotFillTheWebhookQueue(t *testing.T) {
	db := open(t, databases[0].made(t))
	outbox := db.Tables().Outbox
	outbox.FollowAudit()
	for i := range 1002 {
		entry := model.AuditEntry{ID: fmt.Sprint(i), At: time.Now(), Action: "zone.publish", Outcome: "ok", Detail: "{}"}
		if err := db.Append(t.Context(), entry); err != nil {
			t.Fatal(err)
		}
	}
	if n, err := outbox.Stuck(t.Context(), 0); n != 1000 {
		t.Errorf("%d events wait: %v", n, err)
	}
}
