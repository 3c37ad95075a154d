package host

import (
	"context"
	"strings"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/impact"
	"github.com/guardyn-edge/guardyn/bridge/source"
)

// acceptsMark separates the member from the accepted findings in a rollout's Proposer, as in
// "node-a accepts 5f01c2". It has no plus sign, which is the mark of an undo.
const acceptsMark = " accepts "

// splitProposer returns the two parts of a rollout's Proposer.
func splitProposer(proposer string) (member string, accepted impact.Set) {
	member, findings, _ := strings.Cut(proposer, acceptsMark)
	return member, impact.Set(findings)
}

// rollOut saves body in place of version replaced, and sets the version of d, its parsed form. It
// proposes d first, because another member that found it in a shared source would do so without the consent.
func (h *Host) rollOut(ctx context.Context, body []byte, d *document.Document, replaced uint64, accepted impact.Set) error {
	s, err := h.readUndoState(ctx)
	if err != nil {
		return err
	}
	if s.unreadable != nil {
		return s.unreadable
	}
	current := s.stored.Version
	if s.ownCopy != nil {
		current = max(current, s.row.Committed.Version)
	}
	if current != replaced {
		return &source.VersionError{Have: current}
	}
	if !s.inCohort() || barrier.Digest(s.running.Digest()) != s.row.Committed.Digest {
		return &RefusedError{Reason: notCommittedYet}
	}
	d.Version = s.nextVersion()
	p := h.proposalOf(s.running, d)
	if accepted != "" {
		p.Proposer += acceptsMark + string(accepted)
	}
	return h.proposeAndSave(ctx, s, body, d, p)
}
