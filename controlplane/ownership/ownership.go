// Package ownership decides which workspace has the right to a domain name, and tells the nodes.
//
// A verified zone holds its name and the names below it. A tenant's new zone is unverified: it holds
// nothing, so several workspaces can have one of the same name. Deleting a verified zone reserves
// its name for the workspace.
package ownership

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/zone"
)

// State is the relation of a workspace to a name.
type State string

// States of a Claim.
const (
	Verified   State = "verified"
	Unverified State = "unverified"
	Withdrawn  State = "withdrawn" // the parent's workspace has withdrawn its consent
	Reserved   State = "reserved"  // the zone was deleted
)

// A Claim is a saved zone or a reserved name.
type Claim struct {
	Name          zone.Name
	Zone          zone.ID // empty if the name is reserved
	Workspace     string  // its ID
	WorkspaceName string
	State         State
	Since         time.Time // when the zone was created or the name reserved
	// Obstacle says why no proof would verify the zone now. Only a look-up of one claim sets it.
	Obstacle string
}

// Proof returns the name and the text of the TXT record that proves a claim. The text contains the
// zone's ID, so a record cannot serve another workspace's zone.
func Proof(name zone.Name, id zone.ID) (owner, text string) {
	return "_guardyn-challenge." + name.String(), "guardyn-zone=" + string(id)
}

// Advice tells a tenant how to verify a zone.
func Advice(name zone.Name, id zone.ID) string {
	owner, text := Proof(name, id)
	return fmt.Sprintf("add the record %s TXT %q at the domain's current DNS provider and run gdn zone prove %s, "+
		"or ask an operator to run gdn zone approve %[3]s", owner, text, name)
}

// A Reader supplies what a build needs to know if some zone is unverified.
type Reader interface {
	// Required reports whether the cluster verifies zones.
	Required(ctx context.Context) (bool, error)
	// Reservations returns the reserved names of all workspaces.
	Reservations(ctx context.Context) ([]Claim, error)
}

// ErrSameName means that a transfer would give a workspace two zones of one name.
var ErrSameName = errors.New("the receiving workspace has a zone of this name; delete that zone first")
