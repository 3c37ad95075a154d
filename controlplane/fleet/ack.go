package fleet

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/text/lazyregexp"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/seal"
)

// Size limits for a node's acknowledgement.
const (
	maxAckKeys    = 64
	maxAckMessage = 2000 // bytes; longer messages are truncated
	maxAckProof   = 4 << 10
)

// Audit log actions for events reported by nodes.
const (
	actionRejected   = "config.node_rejected"
	actionHostFailed = "config.host_failed"
	actionAhead      = "config.node_ahead"
	actionNodeKeys   = "node.keys_change"
)

// Ack records the configuration that the calling node serves. The record is durable when Ack
// returns nil. If a reports an error, Ack logs and audits it.
//
// Ack returns ErrNodeAhead for an epoch, generation or version that was never issued, and ErrBusy
// if too many nodes are reporting at once.
func (s *Delivery) Ack(ctx context.Context, p model.Principal, a nodeproto.Ack) error {
	if err := model.RequireNode(p); err != nil {
		return err
	}
	a, err := cleanAck(a)
	if err != nil {
		return err
	}
	s.reports.noteHold(&p, a)
	if err := s.wasIssued(ctx, &p, a); err != nil {
		return err
	}
	s.state.Restore.Heard(p, a.Version)
	switch {
	case a.Error == nil:
	case a.Error.Code == nodeproto.CodeHostFailed:
		s.hostFailed(&p, a)
	default:
		s.rejected(&p, a)
	}
	if err := s.noteStop(ctx, p, a); err != nil {
		return err
	}
	a.Activation = "" // the proof is no longer needed
	b, err := s.reports.acked(&p, &a, s.clock.DatabaseNow())
	if err != nil {
		return err
	}
	s.count.Acks.Add(1)
	if err := s.reports.flushAck(ctx, b); err != nil {
		return err
	}
	if s.reports.replacesProcess(p.NodeID, a.Boot, s.clock.Now()) {
		// If the earlier process still runs, its acknowledgement marks the node as duplicated.
		s.reports.RequestRecheck(p.NodeID)
	}
	return nil
}

// OnStopDuringTrial has f called when a member announces its shutdown while it serves a trial. Call
// it before any other method.
func (s *Delivery) OnStopDuringTrial(f func(context.Context, barrier.RolloutID, barrier.MemberID) error) {
	s.stoppedOnTrial = f
}

func (s *Delivery) noteStop(ctx context.Context, p model.Principal, a nodeproto.Ack) error {
	if !a.Stopping {
		return nil
	}
	t := s.state.Trial()
	servesTrial := t.Concerns(p.NodeID) && t.Rollout.OnTrial() && t.Issued(a.Epoch, a.Generation)
	if !servesTrial {
		return nil
	}
	return s.stoppedOnTrial(ctx, t.Rollout.ID, barrier.MemberID(p.NodeID))
}

var errorCode = lazyregexp.New(`^[a-z][a-z0-9_]{0,63}$`)

// cleanAck validates a and returns a deep copy of it.
func cleanAck(a nodeproto.Ack) (nodeproto.Ack, error) {
	var problems []model.Problem
	refuse := func(member, format string, args ...any) {
		problems = append(problems, model.Problem{Object: member, Code: "ack_malformed", Message: fmt.Sprintf(format, args...)})
	}
	if a.Version == 0 != (a.Generation == 0) || a.Version == 0 != (a.Epoch == 0) {
		refuse("version", "version, generation and epoch must all be non-zero, or all zero if the node serves nothing")
	}
	if a.Version == 0 && a.ContentHash != "" || a.Version != 0 && !model.IsHex(a.ContentHash, 64) {
		refuse("content_hash", "content hash must be 64 lower-case hex digits, or empty if the node serves nothing")
	}
	if !model.IsHex(a.Boot, 32) {
		refuse("boot", "boot ID must be 32 lower-case hex digits")
	}
	if a.Sequence > math.MaxInt64 {
		refuse("sequence", "sequence number must be at most %d", int64(math.MaxInt64))
	}
	if len(a.TrustedKeys) > maxAckKeys {
		refuse("trusted_keys", "at most %d keys are allowed", maxAckKeys)
	}
	for _, id := range a.TrustedKeys {
		if !model.IsHex(string(id), 16) {
			refuse("trusted_keys", "key ID must be 16 lower-case hex digits")
			break
		}
	}
	if len(a.Activation) > maxAckProof {
		refuse("activation", "activation must be at most %d bytes long", maxAckProof)
	}
	if !slices.Contains([]string{"", "fresh", "stale"}, a.Freshness) {
		refuse("freshness", "freshness must be fresh, stale or omitted")
	}
	if a.Purged != nil {
		m := *a.Purged
		if err := m.Validate(); err != nil {
			refuse("purged", "%v", err)
		}
		a.Purged = &m
	}
	if a.Error != nil {
		e := *a.Error
		if !errorCode().MatchString(e.Code) {
			refuse("error", "error code must be snake_case and at most 64 characters long")
		}
		e.Message = strings.ToValidUTF8(e.Message[:min(len(e.Message), maxAckMessage)], "\uFFFD")
		a.Error = &e
	}
	if problems != nil {
		return a, &model.ProblemsError{Problems: problems}
	}
	if a.Hold != nil {
		a.Hold = new(*a.Hold)
		nodeproto.LimitHeldZones(a.Hold)
	}
	a.TrustedKeys, a.Pools = slices.Clone(a.TrustedKeys), cleanPools(a.Pools)
	return a, nil
}

// wasIssued returns an error if a names an activation that this control plane never issued.
func (s *Delivery) wasIssued(ctx context.Context, p *model.Principal, a nodeproto.Ack) error {
	l, err := s.state.Current(ctx)
	if err != nil {
		return err
	}
	t := s.state.Trial()
	tried := func() bool { return t.Issued(a.Epoch, a.Generation) && t.Concerns(p.NodeID) }
	never := func() bool {
		// Compare versions only in the current epoch: a restore may have lost earlier history.
		return !tried() && (live.Newer(a.Epoch, a.Generation, l.EpochNow, l.Generation) || a.Version > l.Newest && a.Epoch == l.EpochNow)
	}
	if never() {
		// Refresh first: another process may have published since the cached state was read.
		if !s.reports.wasAhead(p, a.Epoch, a.Generation) {
			if l, t, err = s.state.RefreshBoth(ctx); err != nil {
				return err
			}
		}
		if never() {
			s.foundAhead(p, l, a.Epoch, a.Generation, a.Version)
			if err := s.believe(ctx, p, l, t, a.Activation); err != nil {
				return err
			}
			return fmt.Errorf("node %s reports that it serves epoch %d, generation %d, version %d: %w",
				p.NodeName, a.Epoch, a.Generation, a.Version, model.ErrNodeAhead)
		}
	}
	if a.Generation == 0 {
		return nil
	}
	was := live.Content{Version: l.Version, Hash: l.Hash}
	switch {
	case tried():
		was = live.Content{Version: t.Row.Version, Hash: t.Row.ContentHash}
	case a.Epoch != l.Epoch || a.Generation != l.Generation:
		if was, err = s.state.IssuedAs(ctx, a.Epoch, a.Generation); err != nil {
			return err
		}
	}
	claimed := live.Content{Version: a.Version, Hash: a.ContentHash}
	if was == claimed {
		return nil
	}
	equivocates := false
	if tried() || a.Epoch == l.Epoch && a.Generation == l.Generation {
		if equivocates, err = s.recordEquivocation(ctx, p, a); err != nil {
			return err
		}
	}
	if err := s.examine(ctx, p, l, a); equivocates || err != nil {
		return err
	}
	if was.Version == 0 {
		was = s.state.ExpiredAs(a.Activation, a.Epoch, a.Generation)
	}
	switch {
	case was == claimed:
		return nil
	case was.Version != 0:
		return model.Malformed("", "content_hash", "ack_mismatch",
			"acknowledgement does not match generation %d, which is version %d with content hash %s", a.Generation, was.Version, was.Hash)
	case a.Epoch == l.EpochNow:
		return model.Malformed("", "generation", "ack_mismatch", "the node reported generation %d of epoch %d, "+
			"which this control plane never issued", a.Generation, a.Epoch)
	}
	return nil // the history of earlier epochs may be incomplete
}

// rejected logs and audits a node's failure to install a snapshot. Such a failure leaves the
// platform serving two different configurations.
func (s *Delivery) rejected(p *model.Principal, a nodeproto.Ack) {
	s.count.Rejections.Add(1)
	message := "node rejected a configuration and is still serving its previous one"
	if nodeproto.IsHoldCode(a.Error.Code) {
		message = "node is on hold, and does not serve some published edits"
	}
	s.log.Error(message, "node", p.NodeName,
		"serves_version", a.Version, "serves_generation", a.Generation,
		"refused_version", a.Error.Version, "code", a.Error.Code, "message", a.Error.Message)
	e := s.audit.Entry(*p, "", actionRejected, fmt.Sprintf("version %d", a.Error.Version))
	e.Outcome = a.Error.Code
	e.Detail = model.AuditDetail(map[string]any{
		"message": a.Error.Message, "serves_version": a.Version, "serves_generation": a.Generation,
	})
	s.reports.complain(p, fmt.Sprintf("%s %s %s", actionRejected, e.Target, e.Outcome), s.clock.DatabaseNow(), e)
}

// hostFailed logs and audits that a node serves a version without some of its TLS hosts.
func (s *Delivery) hostFailed(p *model.Principal, a nodeproto.Ack) {
	e := s.audit.Entry(*p, "", actionHostFailed, fmt.Sprintf("version %d", a.Version))
	e.Outcome, e.Detail = a.Error.Code, model.AuditDetail(map[string]any{"message": a.Error.Message})
	if s.reports.complain(p, actionHostFailed+" "+a.Error.Message, s.clock.DatabaseNow(), e) {
		s.log.Warn("node cannot load a TLS host", "node", p.NodeName, "version", a.Version, "message", a.Error.Message)
	}
}

// foundAhead logs and audits a node that reports an activation newer than any this control plane
// issued. Either the database was restored from an older backup or the node belongs to another
// platform.
func (s *Delivery) foundAhead(p *model.Principal, l *live.View, epoch, generation, version uint64) {
	s.reports.setAhead(p, epoch, generation, version)
	e := s.audit.Entry(*p, "", actionAhead, fmt.Sprintf("epoch %d generation %d", epoch, generation))
	e.Outcome = "node_ahead"
	if s.reports.complain(p, actionAhead+" "+e.Target, s.clock.DatabaseNow(), e) {
		s.log.Error("a node is ahead of this control plane: it reports a newer configuration than the database contains", "node", p.NodeName, "node_epoch", epoch,
			"node_generation", generation, "epoch", l.EpochNow, "generation", l.Generation)
	}
}

// recordEquivocation handles an ack whose generation is stored with other content. It reports
// whether the ack proves that this control plane's key signed both, and stops signing if so.
func (s *Delivery) recordEquivocation(ctx context.Context, p *model.Principal, a nodeproto.Ack) (proven bool, err error) {
	act, _, err := seal.VerifyActivation(a.Activation, s.keys.Own)
	if err != nil || act.Epoch != a.Epoch || act.Generation != a.Generation || act.Version != a.Version || act.ContentHash != a.ContentHash {
		return false, nil
	}
	return true, s.state.RecordLoss(ctx, *p, model.AheadNode{
		Node: p.NodeName, Epoch: act.Epoch, Generation: act.Generation, Version: act.Version, Activation: a.Activation,
	})
}

// believe records a node's activation as proof that the node is ahead, which stops signing until
// the epoch is raised. The activation must be signed by the control plane's own key and be newer
// than the stored state. The current trial's activation never counts as proof.
func (s *Delivery) believe(ctx context.Context, p *model.Principal, l *live.View, t *live.Trial, signed seal.SignedActivation) error {
	if signed == "" {
		return nil
	}
	act, _, err := seal.VerifyActivation(signed, s.keys.Own)
	if err != nil {
		return nil // not signed by our key, so not proof
	}
	if !live.Newer(act.Epoch, act.Generation, l.EpochNow, l.Generation) || s.reports.wasBelieved(p, signed) ||
		t.Issued(act.Epoch, act.Generation) && act.Rollout == string(t.Row.ID) {
		return nil
	}
	n := model.AheadNode{
		Node: p.NodeName, Epoch: act.Epoch, Generation: act.Generation, Version: act.Version, Activation: signed, SeenAt: s.clock.Now().UTC(),
	}
	a := s.audit.Entry(*p, "", model.ActionAheadProven, fmt.Sprintf("epoch %d generation %d", act.Epoch, act.Generation))
	a.Outcome = "ahead_node"
	a.Detail = model.AuditDetail(map[string]any{"version": act.Version, "epoch": l.EpochNow, "generation": l.Generation, "platform": act.Platform})
	recorded, err := s.store.RecordAhead(ctx, n, a)
	if err != nil {
		return err
	}
	if _, err := s.state.Examine(ctx, *p, l, signed); err != nil {
		return err
	}
	s.reports.setBelieved(p, signed)
	if recorded {
		s.log.Error("a node has a newer configuration than this control plane; "+
			"publishing is blocked until you run gdn recover with --adopt or --bump-epoch",
			"node", p.NodeName, "node_epoch", act.Epoch, "node_generation", act.Generation, "node_version", act.Version,
			"epoch", l.EpochNow, "generation", l.Generation)
	}
	return nil
}
