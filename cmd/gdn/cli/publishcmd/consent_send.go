package publishcmd

import (
	"context"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/controlplane/change"
)

// SendWithConsent calls send for a request that publishes nothing. If the control plane refuses it for lack
// of consent, it calls explain, which may be nil. A terminal then asks, and sends the request again.
func (a *Publisher) SendWithConsent(ctx context.Context, accepted []string, send func(accepted []string) error, explain func() error) error {
	err := send(accepted)
	refusal := cmdutil.RefusalOf(err)
	if refusal.Code != change.CodeConsent || len(refusal.Effects) == 0 {
		return err
	}
	if explain != nil {
		if err := explain(); err != nil {
			return err
		}
	}
	accepted, err = a.ConsentInstead(ctx, err, refusal.Effects, accepted)
	if err != nil {
		return err
	}
	return send(accepted)
}
