package publish

import (
	"fmt"
	"strings"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

func checkExpected(hash string) *model.Problem {
	if hash != "" && !model.IsHex(hash, 64) {
		return &model.Problem{
			Object: "expected_content_hash", Code: "hash_invalid",
			Message: "content hash must be 64 lower-case hex digits, as shown in the plan",
		}
	}
	return nil
}

func checkKey(key string) *model.Problem {
	if len(key) > model.MaxIdempotencyKey || strings.ContainsFunc(key, func(r rune) bool { return r <= ' ' || r >= 0x7f }) {
		return &model.Problem{
			Object: "idempotency_key", Code: "idempotency_key_invalid",
			Message: fmt.Sprintf("idempotency key must be 1 to %d printable ASCII characters without spaces", model.MaxIdempotencyKey),
		}
	}
	return nil
}
