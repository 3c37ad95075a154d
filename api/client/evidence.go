package client

import (
	"context"
	"net/http"

	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/httpapi"
	"github.com/guardyn-edge/guardyn/protocol/verdict"
)

type (
	// Impact is the result of replaying recent traffic against a change.
	Impact = evidence.Impact
	// ImpactEffect is one way in which a change alters the handling of a host or DNS name.
	ImpactEffect = evidence.ImpactEffect
	// ZoneCoverage counts the samples that were replayed for a zone.
	ZoneCoverage = evidence.ZoneCoverage
	// CoverageDetails says what was checked of the change to one zone.
	CoverageDetails = evidence.CoverageDetails
	// EditCoverage says how much of an edited rule, option or backend was checked.
	EditCoverage = evidence.EditCoverage
	// Audience counts page loads and clients.
	Audience = evidence.Audience
	// EffectRepair holds the edits that avoid an effect.
	EffectRepair = evidence.EffectRepair
	// RepairRecords is a record set of an EffectRepair.
	RepairRecords = evidence.RepairRecords
	// MissingNode is a node that gave no current evidence.
	MissingNode = evidence.MissingNode
	// RolloutEvidence holds the results of a rollout's replay, trial and bake.
	RolloutEvidence = evidence.RolloutEvidence
	// HealthAssessment is a verdict and the evidence for it.
	HealthAssessment = evidence.HealthAssessment
	// Verdict is healthy, harmful or inconclusive.
	Verdict = verdict.Verdict
	// HealthFinding is a sign of harm.
	HealthFinding = evidence.HealthFinding
	// Signal names a kind of harm.
	Signal = evidence.Signal
	// Proportion counts failures among all outcomes.
	Proportion = verdict.Proportion
	// TrafficSubject holds the counts of one host, or of one zone's DNS queries.
	TrafficSubject = evidence.TrafficSubject
	// TrafficCounts counts requests or queries in one period.
	TrafficCounts = evidence.TrafficCounts
	// ChangedDecision counts the traffic that the previous configuration would have served.
	ChangedDecision = evidence.ChangedDecision
	// BakeStatus describes the observation of a rollout after its confirmation.
	BakeStatus = evidence.BakeStatus
	// BakeRollback is a rollback that a bake has decided on.
	BakeRollback = evidence.BakeRollback
)

// PlanImpact is like [Client.Plan], and also has the nodes replay recent traffic against the change.
// It publishes nothing. Predicted harm marks the plan as disruptive. The caller must be allowed to
// publish the zones.
func (c *Client) PlanImpact(ctx context.Context, o PlanOptions) (*Plan, error) {
	out := new(Plan)
	if _, err := c.conn.Do(ctx, httpapi.Request{Method: http.MethodPost, Path: "/v1/config/impact", Query: o.values()}, out); err != nil {
		return nil, err
	}
	return out, nil
}

// RolloutEvidence returns the evidence of a rollout, which may be [CurrentRollout]. It is empty if
// the rollout had neither replay nor a trial. Operators only.
func (c *Client) RolloutEvidence(ctx context.Context, id string) (*RolloutEvidence, error) {
	return get[RolloutEvidence](ctx, c, path("v1", "rollouts", id, "evidence"), nil)
}
