// Package change defines the changes that wait in the publishing queue: their content, their
// states, the order in which they are published, and what follows a failed rollout. It has no I/O.
package change

import (
	"fmt"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/affected"
)

// Limits of the queue. Rollbacks are exempt from the first three. The first two apply to dynamic updates
// and to other changes separately.
const (
	MaxOpen          = 5000 // unfinished changes
	MaxOpenWorkspace = 1000 // unfinished changes of one workspace
	MaxPerMinute     = 1200 // new changes from one token that is not an operator's
	MaxBatch         = 500  // changes in one version
	MaxOps           = 1000 // operations in one change
	MaxContents      = 5000 // record values in the operations of one change
	// MaxBatchBytes limits the content of the changes that share a version.
	MaxBatchBytes = 16 << 20
	// MaxWait is how long a change may stay in the queue, unless it is an urgent rollback or a
	// dynamic update.
	MaxWait = 24 * time.Hour
	// Retention is how long a finished change is stored.
	Retention = 30 * 24 * time.Hour
)

// Kind says how a change was requested.
type Kind string

// The kinds of changes.
const (
	KindOps       Kind = "operations" // a list of operations on one zone, or on those of a sync
	KindApply     Kind = "apply"      // the saved content of some zones
	KindAutomatic Kind = "automatic"  // the same, chosen by automatic publishing
	KindRollback  Kind = "rollback"   // the content that some zones had in an earlier version
	KindRevert    Kind = "revert"     // the inverse of another change
)

// State is the position of a change in its life cycle. All but Queued and OnTrial are final.
type State string

// The states of a change.
const (
	Queued    State = "queued"
	OnTrial   State = "on_trial" // in a rollout, from the proposal to the outcome
	Published State = "published"
	Reverted  State = "reverted" // nodes served it in a trial that failed
	Failed    State = "failed"   // it was refused, or its rollouts could not finish
	Cancelled State = "cancelled"
)

// Final reports whether a change never leaves this state.
func (s State) Final() bool { return s != Queued && s != OnTrial }

// Change is a request to publish some zones.
type Change struct {
	ID        string
	Workspace string // empty if the zones belong to several
	CreatedAt time.Time
	// Key is the author's idempotency key, if any. Digest identifies the request that it came with.
	Key    string
	Digest [32]byte
	Request
	Progress

	Content *Content // nil unless it was requested from the store
	// Only a Backlog sets these fields.
	Revoked   bool // the author may no longer publish
	Withdrawn bool // it is a logged update that has left its log
	Size      int  // of the content, in bytes
	// Waived marks a copy that is evaluated without its author's blanket consent; see Backlog.Waiving.
	Waived bool
}

// New returns a queued change without zones.
func New(now time.Time, p model.Principal, kind Kind, message string) *Change {
	return &Change{
		ID: shortid.New(), CreatedAt: now, Content: new(Content),
		Request:  Request{Kind: kind, Author: AuthorOf(p), Message: message},
		Progress: Progress{State: Queued, UpdatedAt: now},
	}
}

// AddZone adds a zone to a new change.
func (c *Change) AddZone(ref ZoneRef, content ZoneContent) {
	if len(c.Zones) == 0 {
		c.Workspace = ref.Workspace
	} else if c.Workspace != ref.Workspace {
		c.Workspace = ""
	}
	c.Zones = append(c.Zones, ref)
	c.Content.Zones = append(c.Content.Zones, content)
}

// VisibleTo reports whether p, who is an operator or a viewer, may know of c.
func (c *Change) VisibleTo(p model.Principal) bool {
	outside := func(z ZoneRef) bool { return !model.ScopeCovers(p.Scope, z.Name) }
	return p.Operator || (c.Workspace == p.Workspace && !slices.ContainsFunc(c.Zones, outside))
}

// Log marks a new dynamic update as logged. Its prerequisites have been met, and are not checked again.
func (c *Change) Log() {
	c.Logged = true
	DropConditions(c)
}

// DropConditions removes the prerequisites of a dynamic update.
func DropConditions(c *Change) {
	content := &c.Content.Zones[0]
	content.Ops = slices.DeleteFunc(slices.Clone(content.Ops), Op.IsCondition)
}

// UpdatedNames returns the names whose records c has changed, if it is a dynamic update.
func (c *Change) UpdatedNames() (names []string) {
	if c.Author.Key == nil {
		return nil
	}
	for _, z := range c.Content.Zones {
		for _, e := range z.Edits {
			names = append(names, e.Name)
		}
	}
	return names
}

// Request is the part of a change that its author decides.
type Request struct {
	Kind    Kind      `json:"kind"`
	Author  Author    `json:"author"`
	Message string    `json:"message,omitempty"`
	Zones   []ZoneRef `json:"zones"`
	Consent Consent   `json:"consent,omitzero"`
	// Safe replaces blanket consent with evidence: replay must predict no harm but the effects in
	// Accept, and the publisher picks the method. Safe changes share a version only with each other.
	Safe   bool     `json:"safe,omitzero"`
	Accept []string `json:"accept,omitempty"`
	// PlainTrial marks an apply that is Safe although its author chose no method.
	PlainTrial bool `json:"plain_trial,omitzero"`
	// Method is the encoding of the author's rollout options. Changes share a version only if it is
	// equal, so an accepted impact or an override never covers another change.
	Method string `json:"method,omitempty"`

	// Urgent marks a rollback or revert that is published directly, and ends an open rollout.
	Urgent bool `json:"urgent,omitzero"`
	// NotAfter, if set, is the last moment at which a bake's rollback may be committed.
	NotAfter time.Time `json:"not_after,omitzero"`
	// Immediate marks a change whose author waits for the result and does not follow the queue. It
	// fails instead of waiting for a rollout, and has a rollout of its own that is not retried.
	Immediate bool `json:"immediate,omitzero"`

	// Logged marks a dynamic update that nodes serve from its zone's log until it is published. Its
	// client relies on it, so neither waiting nor a failed rollout ends it.
	Logged bool `json:"logged,omitzero"`
	// Delay says why a dynamic update is not logged.
	Delay string `json:"delay,omitempty"`

	// IfContentHash, if set, is the content hash that the whole version must have.
	IfContentHash string `json:"content_hash,omitempty"`

	// Reverts names what a KindRevert undoes: a change, or a publication that had none.
	Reverts string `json:"reverts,omitempty"`
	// RevertsVersion, if set, is a version whose changes a KindRevert all undoes.
	RevertsVersion uint64 `json:"reverts_version,omitzero"`
	// TargetVersion is the version that introduced what a KindRevert undoes.
	TargetVersion uint64 `json:"target_version,omitzero"`
	// Reference is the version whose protections the change's backends must not lose. For a KindRevert, it
	// precedes the undone change. For other edits, it was live when they were planned.
	Reference uint64 `json:"reference,omitzero"`
	// Stranded is the evidence.WritesText of what a KindRevert undoes, if nodes have counted.
	Stranded string `json:"stranded,omitempty"`
	// Redo means that a KindRevert undoes an undo, and so brings a change back.
	Redo bool `json:"redo,omitzero"`
	// Partial means that a KindRevert leaves out the items that later changes have edited.
	Partial bool `json:"partial,omitzero"`
	// Warned has an entry for each zone in which a warning offers this KindRevert. It holds the rules and
	// settings whose refusals those warnings name; see exposure.Undo.Warned.
	Warned map[zone.ID][]string `json:"warned,omitempty"`
	// Editors holds the first editors of the saved edits that an apply publishes.
	Editors []string `json:"editors,omitempty"`
	// AgreedWith is the second person who has agreed to a KindRevert, if it needed one.
	AgreedWith string `json:"agreed_with,omitempty"`
	// ChecksDrafts marks operations that must not go live without the saved edits that they may rely on.
	ChecksDrafts bool `json:"checks_drafts,omitzero"`
	// Syncs marks operations that make zones match their files; see SyncBase.
	Syncs bool `json:"syncs,omitzero"`
	// Pauses marks operations that only put a site into maintenance; see PriorityPause.
	Pauses bool `json:"pauses,omitzero"`
	// Resumes marks operations that only end a site's maintenance.
	Resumes bool `json:"resumes,omitzero"`
	// EmptyZone, if set, deletes the zone that was created for the change, should the change end unpublished.
	EmptyZone *Deletion `json:"empty_zone,omitzero"`
	// DryRun means that the change is only checked, and never stored.
	DryRun bool `json:"-"`

	Reseal  bool   `json:"reseal,omitzero"`
	Discard bool   `json:"discard,omitzero"` // a rollback also resets the saved zones
	Scope   string `json:"scope,omitempty"`  // for the audit log
}

// Consent lists what an author accepts for the zones of one change.
type Consent struct {
	Disruption bool `json:"disruption,omitzero"`
	RolledBack bool `json:"rolled_back,omitzero"` // repeating an edit that was rolled back
	Expired    bool `json:"expired,omitzero"`     // rolling back to an expired certificate
}

// Author identifies who requested a change. The zero value is the system.
type Author struct {
	UserID   string `json:"user,omitempty"`
	TokenID  string `json:"token,omitempty"`
	Email    string `json:"email,omitempty"`
	From     string `json:"from,omitempty"`
	Operator bool   `json:"operator,omitzero"`
	Admin    bool   `json:"admin,omitzero"` // see model.PublishesAsAdmin
	// Issuer is set for a token that an admin issued for the user.
	Issuer  model.Issuer `json:"issuer,omitzero"`
	Vouches bool         `json:"vouches,omitzero"` // see model.Vouches
	// Republishes means that the author may consent to repeating an edit that was rolled back.
	Republishes bool `json:"republishes,omitzero"`
	// Issuers and Operators are those of model.Holders.
	Issuers   string `json:"issuers,omitempty"`
	Operators string `json:"operators,omitempty"`
	// Exempt means that an operator has exempted the author's token from review.
	Exempt bool `json:"exempt,omitzero"`
	// Session means that the request came from a console session.
	Session bool `json:"session,omitzero"`
	// Key is set for a dynamic update, which has no user.
	Key *Key `json:"key,omitzero"`

	tokenName string // not stored, and empty once the token is deleted
}

// WithTokenName returns a with the name of its token, for Label.
func WithTokenName(a Author, name string) Author {
	a.tokenName = name
	return a
}

// Key identifies the TSIG key of a dynamic update, and holds its grant.
type Key struct {
	Name    zone.Name          `json:"name"`
	Created zonedns.Stamp      `json:"created"`
	Grant   model.RecordLimits `json:"grant,omitzero"`
}

// KeyAuthor returns a TSIG key as an author. from is the client's address. The key counts as a token
// for the limits of the queue.
func KeyAuthor(id zone.ID, k *zonedns.AccessKey, from string) Author {
	return Author{
		TokenID: fmt.Sprintf("%s/%d", id, k.Created), Email: zonedns.AuthorPrefix + k.Name.String(), From: from,
		Key: &Key{k.Name, k.Created, model.RecordLimits{Names: k.Names, Types: k.Types}},
	}
}

// AuthorOf returns p as an author.
func AuthorOf(p model.Principal) Author {
	source := &p.Source
	return Author{
		UserID: p.UserID, TokenID: p.TokenID, Email: p.Email, From: p.From, Operator: p.Operator,
		Admin: model.PublishesAsAdmin(p), Issuer: model.IssuerOf(p), Vouches: model.Vouches(p), Republishes: model.Republishes(p),
		Issuers: source.Issuers, Operators: source.Operators, Exempt: source.ReviewExempt, Session: model.CredentialOf(p).Session,
	}
}

// HoldersOf returns everyone who may have made a request as a.
func HoldersOf(a Author) model.Holders {
	return model.Holders{User: a.Email, Issuers: a.Issuers, Operators: a.Operators}
}

// CredentialOf returns the credential with which a user has made a request as a. Only an operator, an admin
// or a scoped token can publish.
func CredentialOf(a Author) model.Credential {
	return model.Credential{User: a.Email, Token: a.TokenID, Session: a.Session, Scoped: !a.Operator && !a.Admin}
}

// maxEditors limits Request.Editors.
const maxEditors = 20

// AddDrafts records who made the saved edits that c publishes.
func AddDrafts(c *Change, drafts map[zone.ID]model.Draft) {
	for i, ref := range c.Zones {
		if d, known := drafts[ref.ID]; known {
			c.Content.Zones[i].Draft = &d
			c.Editors = append(c.Editors, d.Editors...)
		}
	}
	c.Editors = slices.Compact(slices.Sorted(slices.Values(c.Editors)))
	c.Editors = c.Editors[:min(len(c.Editors), maxEditors)]
}

// Principal returns the author for use in audit entries. It has no rights.
func (a Author) Principal() model.Principal {
	return model.IssuedBy(model.Principal{UserID: a.UserID, Email: a.Email, From: a.From}, a.Issuer)
}

// String returns the author's name in the audit log.
func (a Author) String() string { return model.Actor(a.Principal()) }

// Label is like String, but tells a pipeline's token from the person that it belongs to.
func (a Author) Label() string {
	isScopedToken := a.UserID != "" && !a.Operator && !a.Admin
	if isScopedToken && a.tokenName != "" {
		return fmt.Sprintf("%s (token %s)", a, a.tokenName)
	}
	if isScopedToken {
		return a.String() + " (scoped token)"
	}
	return a.String()
}

// ZoneRef names a zone of a change.
type ZoneRef struct {
	ID        zone.ID   `json:"id"`
	Name      zone.Name `json:"name"`
	Workspace string    `json:"workspace"`
}

// Touches reports whether the change includes a zone.
func (r *Request) Touches(id zone.ID) bool {
	return slices.ContainsFunc(r.Zones, func(z ZoneRef) bool { return z.ID == id })
}

// Confidential reports whether the change was made for the platform, so that its message may name the
// zones of other workspaces.
func (r *Request) Confidential() bool {
	return r.Kind == KindRollback || r.Author.Operator && r.Kind != KindOps
}

// IsUndo reports whether the change is a rollback or a revert.
func (r *Request) IsUndo() bool { return r.Kind == KindRollback || r.Kind == KindRevert }

// Restores reports whether the change is a person's undo, and does not bring an undone change back.
func (r *Request) Restores() bool { return r.Kind == KindRevert && !r.Redo }

// IsUrgentUndo reports whether the change is a person's return to recently served content.
func (r *Request) IsUrgentUndo() bool { return r.Kind == KindRevert && r.Urgent }

// IsUrgentRollback reports whether the change is an emergency rollback, or that of a bake.
func (r *Request) IsUrgentRollback() bool { return r.Kind == KindRollback && r.Urgent }

// IsTooLate reports whether c may no longer be published.
func IsTooLate(c *Change, now time.Time) bool { return !c.NotAfter.IsZero() && now.After(c.NotAfter) }

// EditsSavedZones reports whether the saved zones follow the change when it goes live.
func (r *Request) EditsSavedZones() bool { return r.Kind == KindOps || r.Kind == KindRevert }

// Unattended reports whether a program is likely to have made the change.
func (r *Request) Unattended() bool { return r.Kind != KindRollback && !r.Author.Operator }

// Progress is the part of a change that the queue updates.
type Progress struct {
	State     State
	UpdatedAt time.Time
	// These fields describe the last version that contained the change.
	Version           uint64
	Epoch, Generation uint64
	Rollout           barrier.RolloutID
	// Interrupted means that an urgent rollback of other zones is ending the rollout.
	Interrupted bool
	// Overtaken means that a later change of the same items was published before the change's failed
	// rollout was settled. It must not be tried again.
	Overtaken bool
	// Undone means that a rollback or revert has undone at least a part of the published change. It
	// may have returned since, so only InEffect tells whether it is undone now.
	Undone bool
	Retry
}

// Retry holds what the queue has learned from earlier attempts to publish a change.
type Retry struct {
	// Reason explains a final state other than Published, or why the change is waiting.
	Reason *Reason `json:"reason,omitzero"`
	// Refused means that the change failed while its request was waiting, so its author never saw it
	// accepted.
	Refused bool `json:"refused,omitzero"`
	// Group, if set, restricts the change to versions with other changes of the same group.
	Group     string    `json:"group,omitempty"`
	NotBefore time.Time `json:"not_before,omitzero"`
	// NodeFailures counts the rollouts that ended without a verdict on the change.
	NodeFailures int    `json:"node_failures,omitzero"`
	Checks       Checks `json:"checks,omitzero"`
	// Renewal means that the change only replaces an uploaded certificate with a later one. It is set on
	// submission, and cleared if that no longer holds at the change's turn.
	Renewal bool `json:"renewal,omitzero"`
	// Superseded is set if a logged update was overtaken. It holds the later edits of the same sets.
	// It is a pointer, so that Retry stays comparable.
	Superseded *[]Edit `json:"superseded,omitzero"`
}

// Checks says how the last version that contained a change was checked.
type Checks struct {
	Method string `json:"method,omitempty"`
	// Replay describes what replay covered. It is empty if the change had blanket consent.
	Replay string `json:"replay,omitempty"`
	// Warnings describes the effects that need no consent, but attention. It is a pointer, so that
	// Retry stays comparable.
	Warnings *[]string `json:"warnings,omitzero"`
	// Notes is nil for a logged update, and for a change that an earlier release has published.
	Notes *[]Note `json:"notes,omitzero"`
	// Moved is the result of MovedHosts, if nodes watch the change.
	Moved *[]string `json:"moved,omitzero"`
	// MovesPort means that one of those hosts has a TCP port, whose writes nodes cannot count.
	MovesPort bool `json:"moves_port,omitzero"`
	// Hosts is nil if the change can affect every host; see HostsOf.
	Hosts *affected.Hosts `json:"hosts,omitzero"`
}

// Values of Checks.Method.
const (
	MethodDirect      = "direct"
	MethodWatched     = "watched" // direct, with a bake
	MethodCoordinated = "coordinated"
	MethodTrial       = "trial"
)

// IsWatched reports whether the last version that contained c had a trial or a bake.
func IsWatched(c *Change) bool {
	return c.Checks.Method == MethodTrial || c.Checks.Method == MethodWatched
}

// Content holds what a change does to its zones.
type Content struct {
	Zones []ZoneContent `json:"zones"` // in the order of Request.Zones
	// Sources holds the descriptions and disabled objects of the zones.
	Sources []model.ZoneSource `json:"sources,omitempty"`
	// Reviewed identifies the disruptive lines of an apply's plan. Its consent covers no others.
	Reviewed []string `json:"reviewed,omitempty"`
	// Effects holds what replay predicted for the zones. It is set on publication.
	Effects []evidence.ImpactEffect `json:"effects,omitempty"`
	// Adopted holds what a sync's files have for the entries of each SyncBase, also in zones without edits.
	Adopted map[zone.ID][]Edit `json:"adopted,omitempty"`
	// Answer is the encoded response that a client gets again if it retries with the same idempotency key.
	// It is written before the change is published, so it lacks the version. For an edit, it holds the dry run.
	Answer []byte `json:"answer,omitempty"`
}

// ZoneContent is what a change does to one zone. The change's kind determines which fields are set.
type ZoneContent struct {
	Ops []Op `json:"ops,omitempty"`
	// Edits turn the live zone into the new one. For Ops, they are set on publication. So they are for
	// a rollback, unless it has more than MaxOps.
	Edits  []Edit `json:"edits,omitempty"`
	Add    bool   `json:"add,omitzero"`
	Remove bool   `json:"remove,omitzero"`
	// OldSource is the key (ZoneSource.Served) under which the history finds the descriptions and disabled
	// entries that the zone had before Ops. It is set on publication, if a new value in Edits has any.
	OldSource string `json:"old_source,omitempty"`
	// Found holds the fingerprints of a logged update's sets before it ran; see ValuesIn.
	Found []byte `json:"found,omitempty"`
	// JoinsDrafts means that the operations pass the drafts of their items, which get the same edits. That
	// suits an update, whose sets were drafted without it, and a pause.
	JoinsDrafts bool `json:"joins_drafts,omitzero"`
	// Draft says who saved the edits of an apply.
	Draft *model.Draft `json:"draft,omitzero"`

	// From is the version that a rollback restores.
	From uint64 `json:"from,omitzero"`
	// Base, if set, is the hash that the live zone must have for a rollback. For the edits of a
	// protected zone, it is that of the zone in Request.Reference.
	Base string `json:"base,omitempty"`
	// Undoes, if set, limits a rollback to the edits between From and this version.
	Undoes uint64 `json:"undoes,omitzero"`
	// Spares holds the IDs of that version's changes that a bake leaves in place, and SparedItems their items.
	Spares      []string `json:"spares,omitempty"`
	SparedItems []Item   `json:"spared_items,omitempty"`
	// Harm is why a bake rolls the zone back.
	Harm string `json:"harm,omitempty"`
	// Protections is the BakeRevert.Note of that rollback. It is set on publication.
	Protections string `json:"protections,omitempty"`

	// Saves are applied to the saved zone in the transaction that makes the change live. They are
	// set on publication, with the audit entry that records them.
	Saves []Edit            `json:"saves,omitempty"`
	Audit *model.AuditEntry `json:"audit,omitzero"`
	// Deletes, if set, deletes the saved zone in that transaction.
	Deletes *Deletion `json:"deletes,omitzero"`
}

// A Deletion deletes a saved zone, unless it has been edited since the given revision.
type Deletion struct {
	Revision int64            `json:"revision"`
	Audit    model.AuditEntry `json:"audit"`
}

// Reason explains the state of a change to the members of its workspace. It never mentions a node
// or another workspace. A *Reason is also the error for a refused change.
type Reason struct {
	Code     string          `json:"code"`
	Message  string          `json:"message"`
	Problems []model.Problem `json:"problems,omitempty"`
	// Effects holds the harm that the author can accept. Only those who may publish may see it.
	Effects []evidence.ImpactEffect `json:"effects,omitempty"`
	// Cause is Message without its fix, if the two are known apart.
	Cause string `json:"cause,omitempty"`
	// Ways holds the fixes with which Message ends.
	Ways []remedy.Way `json:"ways,omitempty"`
	// Drafts names the parts whose saved edits conflict with the change, as a discard takes them.
	Drafts []string `json:"drafts,omitempty"`
}

func (r *Reason) Error() string { return r.Message }

// WithFix appends a formatted fix to the message of r, and returns r.
func WithFix(r *Reason, format string, a ...any) *Reason {
	return WithWays(r, remedy.Way{Text: fmt.Sprintf(format, a...)})
}

// WithWays is like WithFix for several fixes, or one with commands.
func WithWays(r *Reason, ways ...remedy.Way) *Reason {
	r.Cause, r.Ways = r.Message, ways
	r.Message += "; " + remedy.Join(ways...)
	return r
}

// Because returns a Reason with a formatted message.
func Because(code, format string, a ...any) *Reason {
	return &Reason{Code: code, Message: fmt.Sprintf(format, a...)}
}

// Values of Reason.Code.
const (
	CodeProblems      = "problems"
	CodePrecondition  = "precondition_failed"
	CodeDraft         = "draft_conflict"
	CodeUnpublished   = "zone_is_draft"
	CodeConflict      = "conflict"
	CodePlanChanged   = "plan_changed"
	CodeDisruptive    = "disruptive"
	CodeConsent       = "consent_required"
	CodeReview        = "review_required"
	CodeRolledBack    = "rolled_back"
	CodeHarmful       = "harmful"
	CodeExposure      = "exposure"
	CodeNodes         = "nodes_failed"
	CodeOperator      = "operator_required"
	CodeCancelled     = "cancelled"
	CodeMerged        = "merged"
	CodeExpired       = "expired"
	CodeRevoked       = "revoked"
	CodeRetrying      = "retrying"
	CodeRolloutOpen   = "rollout_open"
	CodeFrozen        = "publishing_frozen"
	CodeFailing       = "workspace_failing"
	CodeInternal      = "internal"
	CodeTarget        = "target_required"
	CodeNoChanges     = "no_changes"
	CodeState         = "change_state"
	CodeGrant         = "outside_grant"
	CodeHistoryLost   = "history_lost"
	CodeUpdateDelayed = "update_delayed"
	CodeUpdateLogged  = "update_logged"
	CodePartlyUndone  = "partly_undone"
)

// LimitError reports that the queue accepts no more changes for now.
type LimitError struct {
	Code, Message string
	RetryAfter    time.Duration
}

func (e *LimitError) Error() string { return e.Message }
