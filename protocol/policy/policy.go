// Package policy defines the cluster's publishing policy: the optional settings that extend its
// rollout mode and timeouts. One table drives their validation, storage, API fields and flags.
//
// Each value is stored as the operator wrote it, and the empty string selects the default.
package policy

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Trial holds the settings that a single rollout can override. They apply only to rollouts with a
// confirm window.
type Trial struct {
	// Stages lists how many nodes run the trial at each stage, such as "1,25%,100%".
	Stages Stages `json:"stages,omitempty"`
	// Canary is the node label that selects the first stage, such as "role=canary".
	Canary Label `json:"canary,omitempty"`
	// OnInconclusive is confirm or revert: the outcome of a trial whose evidence does not decide.
	OnInconclusive string `json:"on_inconclusive,omitempty"`
	// Bake is how long to keep watching after the confirmation, such as "30m".
	Bake string `json:"bake,omitempty"`
}

// Settings is the cluster's policy.
type Settings struct {
	Trial
	// RequireReplay is "on" if applies without a confirm window must also pass replay.
	RequireReplay string `json:"require_replay,omitempty"`
	// AutoPublish is "safe" to publish valid, non-disruptive changes without an apply.
	AutoPublish string `json:"auto_publish,omitempty"`
	// RequireMethod is "on" to reject an apply with weaker rollout settings than the cluster's.
	RequireMethod string `json:"require_method,omitempty"`
}

// TrialEdit changes a [Trial]. A nil field is unchanged, and an empty string selects the default.
type TrialEdit struct {
	// Stages lists how many nodes run the trial at each stage, such as "1,25%,100%".
	Stages *string `json:"stages,omitzero"`
	// Canary is the node label that selects the first stage, such as "role=canary".
	Canary *string `json:"canary,omitzero"`
	// OnInconclusive is confirm or revert: the outcome of a trial whose evidence does not decide.
	OnInconclusive *string `json:"on_inconclusive,omitzero"`
	// Bake is how long to keep watching after the confirmation, such as "30m".
	Bake *string `json:"bake,omitzero"`
}

// Edit changes [Settings]. A nil field is unchanged, so that a client cannot reset a setting that it
// does not know.
type Edit struct {
	TrialEdit
	// RequireReplay is "on" if applies without a confirm window must also pass replay.
	RequireReplay *string `json:"require_replay,omitzero"`
	// AutoPublish is "safe" to publish valid, non-disruptive changes without an apply.
	AutoPublish *string `json:"auto_publish,omitzero"`
	// RequireMethod is "on" to reject an apply with weaker rollout settings than the cluster's.
	RequireMethod *string `json:"require_method,omitzero"`
}

// Key describes one setting.
type Key struct {
	Name    string // the JSON field and, with hyphens, the flag
	Help    string
	Default string // the meaning of the empty value; it is also accepted as input
	Trial   bool   // whether the setting belongs to Trial
	// Argument names the value of the flag in help. Only the settings of Trial have a flag.
	Argument string

	value func(*Settings) *string
	edit  func(*Edit) **string
	check func(string) error
}

// Keys returns all settings in display order.
func Keys() []Key {
	return []Key{
		{
			Name: "stages", Default: "100%", Trial: true, Argument: "STAGES",
			Help:  "total nodes on trial at each stage, such as 1,25%,100%",
			value: func(s *Settings) *string { return (*string)(&s.Stages) },
			edit:  func(e *Edit) **string { return &e.Stages },
			check: func(v string) error { _, err := Stages(v).parse(); return err },
		},
		{
			Name: "canary", Default: "none", Trial: true, Argument: "LABEL",
			Help:  "node label that selects the first stage, such as role=canary",
			value: func(s *Settings) *string { return (*string)(&s.Canary) },
			edit:  func(e *Edit) **string { return &e.Canary },
			check: func(v string) error { return Label(v).Check() },
		},
		{
			Name: "on_inconclusive", Default: "confirm", Trial: true, Argument: "ACTION",
			Help:  "confirm or revert a trial whose traffic evidence does not decide",
			value: func(s *Settings) *string { return &s.OnInconclusive },
			edit:  func(e *Edit) **string { return &e.OnInconclusive },
			check: oneOf("confirm", "revert"),
		},
		{
			Name: "bake", Default: "0", Trial: true, Argument: "DURATION",
			Help:  "how long after the confirmation harm can still roll zones back, such as 30m",
			value: func(s *Settings) *string { return &s.Bake },
			edit:  func(e *Edit) **string { return &e.Bake },
			check: checkBake,
		},
		{
			Name: "require_replay", Default: "off",
			Help:  "on: applies without a confirm window must also pass traffic replay",
			value: func(s *Settings) *string { return &s.RequireReplay },
			edit:  func(e *Edit) **string { return &e.RequireReplay },
			check: oneOf("on", "off"),
		},
		{
			Name: "auto_publish", Default: "off",
			Help:  "safe publishes valid, non-disruptive changes without an apply",
			value: func(s *Settings) *string { return &s.AutoPublish },
			edit:  func(e *Edit) **string { return &e.AutoPublish },
			check: oneOf("off", "safe"),
		},
		{
			Name: "require_method", Default: "off",
			Help:  "on: weaker rollout settings than these need --override REASON",
			value: func(s *Settings) *string { return &s.RequireMethod },
			edit:  func(e *Edit) **string { return &e.RequireMethod },
			check: oneOf("on", "off"),
		},
	}
}

// oneOf returns a check that accepts only the given values.
func oneOf(values ...string) func(string) error {
	return func(v string) error {
		if !slices.Contains(values, v) {
			return fmt.Errorf("want %s", strings.Join(values, " or "))
		}
		return nil
	}
}

// Get returns the setting's value in s, or its default.
func (k Key) Get(s Settings) string { return cmp.Or(*k.value(&s), k.Default) }

// Set makes e change the setting to v.
func (k Key) Set(e *Edit, v string) { *k.edit(e) = &v }

// Check returns an error that describes the valid values if v is not one of them.
func (k Key) Check(v string) error {
	if v == "" || v == k.Default {
		return nil
	}
	return k.check(v)
}

// With returns s as changed by e. It does not validate the result.
func (s Settings) With(e Edit) Settings {
	for _, k := range Keys() {
		switch v := *k.edit(&e); {
		case v == nil:
		case *v == k.Default:
			*k.value(&s) = ""
		default:
			*k.value(&s) = *v
		}
	}
	return s
}

// Edit returns an edit that sets each setting that is not at its default in s.
func (s Settings) Edit() Edit {
	var e Edit
	for _, k := range Keys() {
		if v := *k.value(&s); v != "" {
			k.Set(&e, v)
		}
	}
	return e
}
