package edgehost

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
	"github.com/guardyn-edge/guardyn/seal"
)

// contactTimeout is how long a Description waits for the control plane.
const contactTimeout = 3 * time.Second

// Description is what a node tells the administrator of its machine.
type Description struct {
	Name       string     `json:"name,omitempty"` // known only with contact
	Standalone bool       `json:"standalone,omitzero"`
	Version    uint64     `json:"version"`
	Held       bool       `json:"held,omitzero"` // LastError then describes the served content
	Zones      int        `json:"zones"`
	SignedBy   seal.KeyID `json:"key_id,omitempty"`
	Unready    string     `json:"unready,omitempty"`
	LastError  string     `json:"last_error,omitempty"`

	ControlPlane string    `json:"control_plane"`
	LastPoll     time.Time `json:"last_poll,omitzero"`
	// ContactError is the error of a fresh request to the control plane. Unknown means that it has
	// refused the node's token.
	ContactError string `json:"contact_error,omitempty"`
	Unknown      bool   `json:"unknown,omitzero"`
	Ahead        bool   `json:"ahead_of_control_plane,omitzero"`
}

func (l localCommands) describe(ctx context.Context) Description {
	e := l.e
	ctx, cancel := context.WithTimeout(ctx, contactTimeout)
	defer cancel()
	self, err := e.source.Self(ctx)
	health := e.deepHealth()
	d := Description{
		Name: self.Name, Standalone: e.cfg.DataDir != "", Version: health.Version, Zones: health.Zones, Unready: unreadiness(e),
		ControlPlane: e.cfg.APIURL, LastPoll: health.LastPoll, Ahead: health.Ahead, Held: e.agent.Status().Held,
	}
	if proof := e.proof.Load(); proof != nil {
		_, d.SignedBy, _ = seal.VerifyActivation(*proof, e.cfg.PublicKeys)
	}
	if health.LastError != nil {
		d.LastError = health.LastError.Message
	}
	if err != nil {
		refusal, responded := errors.AsType[*client.Error](err)
		d.ContactError, d.Unknown = err.Error(), responded && refusal.Status == http.StatusUnauthorized
	}
	return d
}

// Export holds the zones that a node serves, apart from a trial.
type Export struct {
	Version uint64         `json:"version"`
	Zones   []ExportedZone `json:"zones"`
}

// ExportedZone is a zone as a document for gitops.Reader.
type ExportedZone struct {
	Name     string `json:"name"`
	Document []byte `json:"document"`
}

func (l localCommands) export() (out Export, failed error) {
	view := l.e.confirmed.Load()
	if view == nil {
		return out, errors.New("this node serves no version")
	}
	out.Version = view.Version()
	view.Changed(nil, func(_, z *edge.Zone) {
		exported := ExportedZone{Name: z.Config.Name.String()}
		state, err := gitops.FromConfig(z.Config)
		if err == nil {
			exported.Document, err = state.Document(nil)
		}
		if err != nil {
			failed = fmt.Errorf("zone %s: %w", exported.Name, err)
		}
		out.Zones = append(out.Zones, exported)
	})
	slices.SortFunc(out.Zones, func(a, b ExportedZone) int { return strings.Compare(a.Name, b.Name) })
	return out, failed
}
