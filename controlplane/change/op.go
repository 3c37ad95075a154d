package change

import (
	"bytes"
	"cmp"
	"encoding/json/v2"
	"errors"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

// Action is what an operation does to its item.
type Action string

// The actions. Add and Remove apply only to record sets.
const (
	Set    Action = "set"
	Delete Action = "delete"
	Add    Action = "add"
	Remove Action = "remove"
)

// Op is a validated operation on one item. Repeating it changes nothing.
type Op struct {
	Action Action `json:"action"`
	Item   Item   `json:"item"`
	Value  Value  `json:"value,omitzero"`
	// KeepTTL and KeepProxied take these properties from the existing records.
	KeepTTL     bool `json:"keep_ttl,omitzero"`
	KeepProxied bool `json:"keep_proxied,omitzero"`
	// Keep takes from the existing object the part that a sync leaves alone; see gitops.Keep.
	Keep bool `json:"keep,omitzero"`
	// Merge lets an object differ from IfValue in the fields that the operation does not change. They stay.
	Merge bool `json:"merge,omitzero"`
	// KeepManaged means that replacing a managed certificate needs consent. Only the submission checks that.
	KeepManaged bool `json:"-"`
	// The item must meet these conditions, if they are set.
	IfExists *bool  `json:"if_exists,omitzero"`
	IfValue  *Value `json:"if_value,omitzero"`
}

// Condition returns an operation that changes nothing, and fails unless the item's existence is as given.
func Condition(i Item, exists bool) Op { return Op{Action: Remove, Item: i, IfExists: &exists} }

// IsCondition reports whether op only tests its item.
func (op Op) IsCondition() bool { return op.Action == Remove && !op.Value.Exists() }

// OpsFor returns the operations that give the edited items their new values.
func OpsFor(edits []Edit) (ops []Op) {
	for _, e := range edits {
		op := Op{Action: Set, Item: e.Item, Value: e.After}
		if !e.After.Exists() {
			op.Action = Delete
		}
		ops = append(ops, op)
	}
	return ops
}

// If returns op with the condition that its item has the value v, which may be absent.
func (op Op) If(v Value) Op {
	op.IfExists = new(v.Exists())
	if v.Exists() {
		op.IfValue = &v
	}
	return op
}

// OpText is an operation as a client writes it.
type OpText struct {
	Action      Action
	Kind        string // an object kind's ID; empty or "records" for a record set
	Name, Type  string
	Contents    []string
	TTL         *uint32
	ZeroTTL     bool
	Proxied     *bool
	Value       []byte
	KeepManaged bool
	IfExists    *bool
	IfContents  []string
	IfValue     []byte
}

// RecordsKind is the kind of a record set in the API.
const RecordsKind = "records"

// ParseOps validates operations on the zone apex. Any error is a *model.ProblemsError.
func ParseOps(apex zone.Name, texts []OpText) ([]Op, error) {
	if len(texts) == 0 || len(texts) > MaxOps {
		return nil, model.Malformed(apex.String(), "operations", "malformed", "give 1 to %d operations, got %d", MaxOps, len(texts))
	}
	contents := 0
	for _, t := range texts {
		contents += len(t.Contents) + len(t.IfContents)
	}
	if contents > MaxContents {
		return nil, model.Malformed(apex.String(), "operations", "malformed", "the operations have %d record values, and the limit is %d; "+
			"send several changes, or import a zone file", contents, MaxContents)
	}
	ops := make([]Op, len(texts))
	var problems []*model.Problem
	for i, t := range texts {
		parse := t.parseObject
		if t.Kind == "" || t.Kind == RecordsKind {
			parse = t.parseRecords
		}
		ops[i] = Op{Action: t.Action, IfExists: t.IfExists, KeepManaged: t.KeepManaged}
		if err := parse(apex, &ops[i]); err != nil {
			problems = append(problems, &model.Problem{
				Zone: apex.String(), Object: fmt.Sprintf("operation %d", i+1), Code: "malformed", Message: err.Error(),
			})
		}
	}
	return ops, model.JoinProblems(problems...)
}

func (t OpText) parseRecords(apex zone.Name, op *Op) error {
	switch {
	case !slices.Contains([]Action{Set, Delete, Add, Remove}, t.Action):
		return fmt.Errorf("op must be set, delete, add or remove, got %.40q", t.Action)
	case t.Value != nil || t.IfValue != nil:
		return errors.New("a record set has contents, not a value; set kind to change an object")
	case t.Action == Delete && len(t.Contents) > 0:
		return errors.New("delete removes the whole record set; use remove to delete some of its contents")
	case t.Action != Delete && len(t.Contents) == 0:
		return fmt.Errorf("%s needs contents; use delete to remove the whole record set", t.Action)
	}
	name, err := zone.ParseOwnerIn(apex, t.Name)
	if err != nil {
		return err
	}
	if op.Item.Type, err = zone.ParseRRType(t.Type); err != nil {
		return err
	}
	op.Item.Name, op.KeepTTL, op.KeepProxied = name.String(), t.TTL == nil && !t.ZeroTTL, t.Proxied == nil
	parse := func(contents []string) (v Value, err error) {
		for _, content := range contents {
			r, err := zone.RecordText{
				Name: t.Name, Type: t.Type, Content: content, TTL: model.Given(t.TTL, 0), Proxied: model.Given(t.Proxied, false), ZeroTTL: t.ZeroTTL,
			}.Parse(apex)
			if err != nil {
				return v, err
			}
			v.Records = append(v.Records, r)
		}
		slices.SortFunc(v.Records, zone.Record.Compare)
		v.Records = slices.Compact(v.Records)
		return v, nil
	}
	for _, content := range t.Contents {
		// A removal may repeat the text with which an earlier release saved the record.
		if err := zone.CheckBackslashes(op.Item.Type, content); err != nil && t.Action != Remove {
			return err
		}
	}
	if op.Value, err = parse(t.Contents); err != nil || t.IfContents == nil {
		return err
	}
	op.IfValue = new(Value)
	*op.IfValue, err = parse(t.IfContents)
	return err
}

func (t OpText) parseObject(apex zone.Name, op *Op) error {
	k, err := kinds.Lookup(t.Kind)
	switch {
	case err != nil:
		names := []string{RecordsKind}
		for _, k := range kinds.All() {
			names = append(names, k.ID)
		}
		return fmt.Errorf("kind must be one of %v, got %.40q", names, t.Kind)
	case t.Action != Set && t.Action != Delete:
		return fmt.Errorf("op must be set or delete for a %s, got %.40q", k.Noun, t.Action)
	case t.Type != "" || t.Contents != nil || t.IfContents != nil || t.TTL != nil || t.ZeroTTL || t.Proxied != nil:
		return fmt.Errorf("a %s has a value; type, contents, ttl and proxied apply only to records", k.Noun)
	case (t.Action == Set) != (t.Value != nil):
		return errors.New("set needs a value, and delete takes none")
	case len(t.Value) > k.MaxBytes:
		return fmt.Errorf("a %s can have at most %d bytes", k.Noun, k.MaxBytes)
	}
	op.Item.Kind = k.ID
	if op.Item.Name, err = k.ParseName(apex, t.Name); err != nil {
		return err
	}
	if t.IfValue != nil {
		body, err := k.JSON.Normalize(op.Item.Name, t.IfValue)
		if err != nil {
			return fmt.Errorf("precondition: %w", err)
		}
		op.IfValue = new(ObjectValue(k, body))
	}
	if t.Action == Delete {
		return nil
	}
	body, err := k.JSON.Normalize(op.Item.Name, t.Value)
	if e, ok := errors.AsType[*json.SemanticError](err); ok && errors.Is(e.Err, json.ErrUnknownName) {
		return fmt.Errorf("a %s has no field %.80q; check its spelling", k.Noun, e.JSONPointer.LastToken())
	}
	if err != nil {
		return err
	}
	op.Value = ObjectValue(k, body)
	return checkSecrets(k, body)
}

// checkSecrets rejects a body with secrets that a write would ignore.
func checkSecrets(k *kinds.Kind, body []byte) error {
	hasSecrets := func(body []byte) bool {
		public, _ := k.JSON.WithSecrets(body, nil) // the body is in its normal form
		return !bytes.Equal(public, body)
	}
	written, err := k.JSON.Inherit(body, nil)
	if err == nil && hasSecrets(body) && !hasSecrets(written) {
		return errors.New("secrets cannot be uploaded with the object; use gdn function secret set")
	}
	return err
}

// Resolve runs operations on a zone. It returns one edit for each item that they name, even if its
// value stays the same, but none for a Condition. A failed precondition or an invalid write is a
// *Reason.
func Resolve(ops []Op, z *Items) (edits []Edit, err error) {
	index := map[Item]int{}
	for n, op := range ops {
		var v Value
		i, seen := index[op.Item]
		if seen {
			v = edits[i].After
		} else if v, err = z.Get(op.Item); err != nil {
			return nil, err
		}
		op = op.mergedInto(v)
		if why := op.unmet(v); why != "" {
			return nil, Because(CodePrecondition, "the precondition of operation %d failed: %s %s", n+1, op.Item, why)
		}
		if op.IsCondition() {
			continue
		}
		if !seen {
			i, index[op.Item], edits = len(edits), len(edits), append(edits, Edit{op.Item, v, v})
		}
		e := &edits[i]
		if op.Item.IsRecords() {
			e.After = Value{Records: op.records(e.After.Records)}
		} else if e.After, err = op.object(e.After); err != nil {
			return nil, &Reason{Code: CodeProblems, Message: fmt.Sprintf("%s: %v", op.Item, err), Problems: []model.Problem{
				{Object: op.Item.String(), Code: "malformed", Message: err.Error()},
			}}
		}
	}
	return edits, nil
}

// mergedInto returns the operation that makes op's edits of single fields in v. It returns op unless that
// has Merge and fits.
func (op Op) mergedInto(v Value) Op {
	if !op.Merge || op.IfValue == nil || !v.Exists() {
		return op
	}
	if merged, fits := (Edit{op.Item, *op.IfValue, op.Value}).Merge(v); fits {
		op.IfValue, op.Value = &v, merged.After
	}
	return op
}

// unmet says how v fails the operation's conditions, or returns "".
func (op Op) unmet(v Value) string {
	switch {
	case !v.Exists() && (op.IfExists != nil && *op.IfExists || op.IfValue != nil && op.IfValue.Exists()):
		return "does not exist"
	case op.IfExists != nil && !*op.IfExists && v.Exists():
		return "already exists"
	case op.IfValue == nil:
	case op.Item.IsRecords():
		if !slices.EqualFunc(v.Records, op.IfValue.Records, func(a, b zone.Record) bool { return a.Content == b.Content }) {
			return "has other contents"
		}
	case !op.Item.ServesAs(op.public(v), op.public(*op.IfValue)):
		return "has another value"
	}
	return ""
}

// public returns an object without its secrets, so that a precondition cannot test guesses.
func (op Op) public(v Value) Value {
	k, err := kinds.Lookup(op.Item.Kind)
	if err != nil || !v.Exists() {
		return v
	}
	body, _ := k.JSON.WithSecrets(v.JSON(), nil) // the body is in its normal form
	return ObjectValue(k, body)
}

// records returns the set after the operation. A TTL applies to the whole set (RFC 2181 §5.2).
func (op Op) records(have []zone.Record) []zone.Record {
	named := func(r zone.Record) bool {
		return slices.ContainsFunc(op.Value.Records, func(v zone.Record) bool { return v.Content == r.Content })
	}
	var out []zone.Record
	if op.Action == Add || op.Action == Remove {
		out = slices.DeleteFunc(slices.Clone(have), named)
	}
	if op.Action == Delete || op.Action == Remove {
		return out
	}
	// A file can give each record its own TTL, and its sync must arrive at exactly those.
	if op.Action == Set && !op.KeepTTL && !op.KeepProxied {
		return slices.SortedFunc(slices.Values(op.Value.Records), zone.Record.Compare)
	}
	timing := op.Value.Records[0]
	if op.KeepTTL && len(have) > 0 {
		timing = have[0]
	}
	for _, r := range op.Value.Records {
		if op.KeepProxied && len(have) > 0 {
			same := slices.IndexFunc(have, func(h zone.Record) bool { return h.Content == r.Content })
			r.Proxied = have[max(same, 0)].Proxied
		}
		out = append(out, r)
	}
	for i := range out {
		out[i].TTL, out[i].ZeroTTL = timing.TTL, timing.ZeroTTL
	}
	slices.SortFunc(out, zone.Record.Compare)
	return out
}

// object returns the object after the operation, with the secrets of the one that it replaces.
func (op Op) object(have Value) (Value, error) {
	k, err := kinds.Lookup(op.Item.Kind)
	if err != nil || !op.Value.Exists() {
		return Value{}, err
	}
	written := op.Value.JSON()
	if op.Keep {
		written, err = gitops.Keep(k, written, have.JSON())
		if err != nil {
			return Value{}, err
		}
	}
	body, err := k.JSON.Inherit(written, have.JSON())
	return ObjectValue(k, body), cmp.Or(k.JSON.CheckWrite(have.JSON(), written), err)
}
