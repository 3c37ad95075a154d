package publish_test

import (
	"crypto/x509"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/edit"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/test/support/testcert"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/feature"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

// A scene is a platform on which one request is about to publish one edit of ownZone.
type scene struct {
	*platform
	conditions []condition

	edit, undo change.OpText
	accepted   bool                    // the request accepts any disruption
	reviewed   bool                    // the request names the plan of its dry run
	method     *rollout.RolloutRequest // the request's options
	wildcard   uint64                  // a version with a wildcard
}

// A condition is something that can keep a request from being admitted. Its steps may be nil.
type condition struct {
	first step // chooses the edit and the options, before anything else happens
	later step // runs once the target of a rollback is published
	last  step // runs just before the request is judged
}

type step func(*scene)

// each runs one step of every condition.
func (s *scene) each(choose func(condition) step) {
	for _, c := range s.conditions {
		if do := choose(c); do != nil {
			do(s)
		}
	}
}

var conditions = map[string]condition{
	"nothing":  {},
	"accepted": {first: func(s *scene) { s.accepted = true }},
	"disruptive": {first: func(s *scene) {
		s.edit = remove("old", "A")
		s.undo = set("old", "A", "192.0.2.2")
	}},
	"rolled back": {first: func(s *scene) {
		s.force(s.operator, ownZone, s.edit)
		must(resultOf(s.Plane.Publish().Rollbacks.Submit(s.t.Context(), s.operator, publish.RollbackRequest{AcceptDisruption: true, Discard: true})))(s.platform)
	}},
	"plan changed": {first: func(s *scene) { s.reviewed = true }},
	// The edit hides a wildcard that returns, so it becomes disruptive only after its review.
	"new wildcard": {
		first: func(s *scene) {
			s.wildcard = s.force(s.operator, ownZone, set("*", "A", "192.0.2.3"))
			s.force(s.operator, ownZone, remove("*", "A"))
		},
		last: func(s *scene) {
			request := publish.RollbackRequest{Version: s.wildcard, AcceptDisruption: true}
			must(resultOf(s.Plane.Publish().Rollbacks.Submit(s.t.Context(), s.operator, request)))(s.platform)
		},
	},
	// With a draft, a damaged version cannot be built again from the saved zones.
	"draft":      {last: func(s *scene) { s.save(s.stranger, otherZone, set("draft", "TXT", "text")) }},
	"node ahead": {last: (*scene).loseHistory},
	"recovered": {last: func(s *scene) {
		s.loseHistory()
		must(resultOf(s.Plane.Publish().Recovery.Recover(s.t.Context(), s.operator, publish.RecoverRequest{BumpEpoch: true})))(s.platform)
	}},
	"damaged version": {last: func(s *scene) {
		s.db.damaged = s.live().Version
		s.restart()
	}},
	"key change": {last: func(s *scene) {
		s.config.RetiredKeys = must(seal.Trust(s.config.SigningKey.Public()))(s.platform)
		s.config.SigningKey = must(seal.GenerateSigningKey())(s.platform)
		s.restart()
	}},
	"untrusted key": {last: func(s *scene) {
		other := must(seal.GenerateSigningKey())(s.platform)
		s.config.TrustedKeys = must(seal.Trust(other.Public()))(s.platform)
		s.restart()
	}},
	"freeze": {last: func(s *scene) {
		must(s.Publish().Changes.SetFreeze(s.t.Context(), s.operator, true, "test"))(s.platform)
	}},
	"open rollout": {last: func(s *scene) {
		method := &rollout.RolloutRequest{Mode: rollout.RolloutCoordinated, Override: "test"}
		request := publish.ApplyRequest{LiveOnly: true, Reseal: true, Rollout: method}
		must(resultOf(s.Plane.Publish().Applier.Submit(s.t.Context(), s.operator, request)))(s.platform)
	}},
	"coordinated": {last: func(s *scene) {
		s.configure(rollout.ClusterSettingsEdit{Rollout: new(rollout.RolloutCoordinated)})
	}},
	"required method": {
		first: func(s *scene) { s.method = &rollout.RolloutRequest{Mode: rollout.RolloutDirect} },
		last: func(s *scene) {
			s.configure(rollout.ClusterSettingsEdit{Rollout: new(rollout.RolloutCoordinated), Policy: rollout.PolicyEdit{RequireMethod: new("on")}})
		},
	},
	"expired certificate": {
		first: func(s *scene) { s.publishCertificate(time.Minute) },
		later: func(s *scene) { s.publishCertificate(1000 * time.Hour) },
		last: func(s *scene) {
			wait.Sleep(s.t.Context(), 2*time.Minute)
			s.acknowledge()
		},
	},
	"shared origin": {first: func(s *scene) {
		s.edit = set("app", "A", "10.0.0.1")
		s.edit.Proxied = new(true)
		s.undo = remove("app", "A")
		s.force(s.stranger, otherZone, s.edit)
	}},
	"older node": {
		first: func(s *scene) {
			s.edit = set(`a\032b`, "TXT", "text")
			s.undo = remove(`a\032b`, "TXT")
		},
		last: func(s *scene) {
			s.features = []string{feature.TrafficEvidence}
			s.acknowledge()
		},
	},
	"harm": {last: func(s *scene) {
		s.db.impact.Harmful = true
		s.db.impact.Effects = []evidence.ImpactEffect{{
			Kind: evidence.KindQuery, Zone: ownZone, Name: "www." + ownZone, Type: "A",
			Before: "answered", After: "NXDOMAIN", Harmful: true, Samples: 10, Volume: 10,
		}}
	}},
	"silent node": {last: func(s *scene) { s.db.impact = nil }},
	"required replay": {last: func(s *scene) {
		s.configure(rollout.ClusterSettingsEdit{Policy: rollout.PolicyEdit{RequireReplay: new("on")}})
	}},
}

// arrange brings about the conditions, once the request has been reviewed or queued.
func (s *scene) arrange() {
	if s.reviewed {
		s.changeOtherZone()
	}
	s.each(func(c condition) step { return c.last })
}

// changeOtherZone publishes an edit of otherZone, ahead of any queued change.
func (s *scene) changeOtherZone() {
	s.save(s.stranger, otherZone, set("other", "TXT", "text"))
	request := publish.ApplyRequest{Scope: &build.Scope{Zones: []string{otherZone}}}
	must(resultOf(s.Publish().Applier.Submit(s.t.Context(), s.operator, request)))(s.platform)
}

// loseHistory records that the node serves a version that the database does not have.
func (s *scene) loseHistory() {
	ahead := model.AheadNode{Node: "edge", Epoch: 1, Generation: 100, Version: 100, SeenAt: time.Now()}
	must(s.db.RecordAhead(s.t.Context(), ahead, model.AuditEntry{ID: model.NewID(), At: ahead.SeenAt, Action: "test"}))(s.platform)
}

func (s *scene) publishCertificate(validity time.Duration) {
	pair := testcert.New(&x509.Certificate{DNSNames: []string{"www." + ownZone}, NotAfter: time.Now().Add(validity)}, nil)
	host := zone.TLSHost{Certificate: string(pair.CertPEM), SealedKey: pair.SealedKey(s.recipient)}
	must(edit.ObjectsOf(s.Plane.Edit().Zones, kinds.TLSHost).Put(s.t.Context(), s.operator, ownZone, "www", host, model.Any))(s.platform)
	s.force(s.operator, ownZone)
}
