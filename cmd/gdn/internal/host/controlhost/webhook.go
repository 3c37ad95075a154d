package controlhost

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"github.com/guardyn-edge/guardyn/control"
	"github.com/guardyn-edge/guardyn/internal/controlplane/rollout"
)

// minWebhookKey is the shortest key that the Standard Webhooks specification allows, in bytes.
const minWebhookKey = 24

// webhook posts rollout events in the Standard Webhooks format. Its errors omit the URL, which
// often contains a secret.
type webhook struct {
	url       string
	signer    *standardwebhooks.Webhook
	transport http.RoundTripper // nil for the default
}

// newWebhook returns nil if neither a URL nor a secret is configured.
func newWebhook(target, secret string, transport http.RoundTripper) (*webhook, error) {
	if target == "" && secret == "" {
		return nil, nil
	}
	if u, err := url.Parse(target); err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return nil, errors.New("GUARDYN_WEBHOOK_URL must be set to an http or https URL to use the webhook")
	}
	key, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(strings.TrimSpace(secret), "whsec_"))
	if err != nil || len(key) < minWebhookKey {
		return nil, fmt.Errorf("GUARDYN_WEBHOOK_SECRET must be at least %d bytes in base64: create one with openssl rand -base64 32", minWebhookKey)
	}
	signer, err := standardwebhooks.NewWebhookRaw(key)
	return &webhook{target, signer, transport}, err
}

func (w *webhook) send(ctx context.Context, e control.RolloutEvent) error {
	body, err := json.Marshal(rollout.DocumentOf(e))
	if err != nil {
		return err
	}
	now := time.Now()
	signature, err := w.signer.Sign(e.ID, now, body)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, w.url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Close = true
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Webhook-Id", e.ID)
	req.Header.Set("Webhook-Timestamp", strconv.FormatInt(now.Unix(), 10))
	req.Header.Set("Webhook-Signature", signature)
	client := http.Client{
		Transport:     w.transport,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	resp, err := client.Do(req)
	if err != nil {
		return errors.Unwrap(err) // Do wraps every error with the URL
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		return fmt.Errorf("the webhook returned status %d", resp.StatusCode)
	}
	return nil
}
