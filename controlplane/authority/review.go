package authority

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/zeebo/blake3"

	"github.com/guardyn-edge/guardyn/controlplane/approval"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

// These changes take effect without an apply, so a workspace that requires review gets a request for each.

// actionOn describes a change of a zone's state. A second person agrees to exactly summary and hidden.
func actionOn(z model.ZoneRow, kind approval.Kind, summary, hidden string) approval.Action {
	return approval.Action{
		Workspace: z.Workspace, Kind: kind, Subject: fmt.Sprintf("%x", blake3.Sum256([]byte(summary+"\n"+hidden))),
		Zone: z.ID, ZoneName: z.Name.String(), Summary: safetext.Clip(summary, model.MaxMessage) + " in " + z.Name.String(),
	}
}

func enableSummary(providerKeys []string) string {
	if len(providerKeys) == 0 {
		return "enable DNSSEC"
	}
	return fmt.Sprintf("enable DNSSEC with the provider keys %q", providerKeys)
}

// reviewed calls add, unless k allows updates and lacks a second person. secret is that of the request.
func (s *TSIG) reviewed(ctx context.Context, p model.Principal, z model.ZoneRow, k zonedns.AccessKey, secret string, add func(string) error) error {
	if !k.Update {
		return add("")
	}
	summary := fmt.Sprintf("add the key %s, which updates %s records of %s without review", k.Name, listOr(k.Types, "all"), listOr(k.Names, "all names"))
	if k.Transfer {
		summary += " and transfers the zone"
	}
	// An expiry such as 90 days from now differs in every request, so only its length counts.
	if !k.Expires.IsZero() {
		const day = 24 * time.Hour
		summary += fmt.Sprintf(" for about %d days", k.Expires.Sub(s.states.clock.DatabaseNow()).Round(day)/day)
	}
	return s.gate.Run(ctx, p, actionOn(z, approval.KindUpdateKey, summary, fmt.Sprint(k.Algorithm, k.Notify, secret)), add)
}

func listOr(items []string, otherwise string) string {
	if len(items) == 0 {
		return otherwise
	}
	return strings.Join(items, ", ")
}
