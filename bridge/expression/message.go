package expression

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/interpreter"
	"github.com/go-json-experiment/json"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/types/known/structpb"
)

// Message is the input to an expression. Its fields must not change after the first evaluation. The
// payload is decoded as JSON once, on first use. A Message is not safe for concurrent use.
type Message struct {
	Topic      string
	Captures   [][]string // as topic.Filter.Match returns them
	Separator  string     // joins the levels of a multi-level capture
	Properties map[string]string
	Payload    []byte
	QoS        int
	Retain     bool

	read   bool
	parsed ref.Val
}

var _ interpreter.Activation = (*Message)(nil)

// ResolveName implements interpreter.Activation.
func (m *Message) ResolveName(name string) (any, bool) {
	switch name {
	case "topic":
		return m.Topic, true
	case "captures":
		out := make([]string, len(m.Captures))
		for i, levels := range m.Captures {
			out[i] = strings.Join(levels, m.Separator)
		}
		return out, true
	case "properties":
		if m.Properties == nil {
			return map[string]string{}, true
		}
		return m.Properties, true
	case "payload":
		return m.json(), true
	case "text":
		if !utf8.Valid(m.Payload) {
			return types.NewErr("the payload is not UTF-8"), true
		}
		return string(m.Payload), true
	case "qos":
		return int64(m.QoS), true
	case "retain":
		return m.Retain, true
	}
	return nil, false
}

// Parent implements interpreter.Activation.
func (*Message) Parent() interpreter.Activation { return nil }

// json returns the decoded payload, or a CEL error value if the payload is not JSON.
func (m *Message) json() ref.Val {
	if !m.read {
		m.read = true
		var v any
		if err := json.Unmarshal(m.Payload, &v); err != nil {
			m.parsed = types.NewErr("the payload is not JSON: %s", err.Error())
		} else {
			m.parsed = types.DefaultTypeAdapter.NativeToValue(v)
		}
	}
	return m.parsed
}

// Make computes the new payload. Errors are permanent: the same message always fails the same way.
func (p *Payload) Make(m *Message) ([]byte, error) {
	out, _, err := p.program.Eval(m)
	if err != nil {
		return nil, fmt.Errorf("payload: %w", err)
	}
	switch v := out.(type) {
	case types.String:
		return []byte(v), nil
	case types.Bytes:
		return []byte(v), nil
	}
	native, err := out.ConvertToNative(types.JSONValueType)
	if err != nil {
		return nil, fmt.Errorf("payload: cannot encode a result of type %s as JSON: %w", out.Type().TypeName(), err)
	}
	value, ok := native.(*structpb.Value)
	if !ok {
		return nil, errors.New("payload: cannot encode the result as JSON")
	}
	text, err := protojson.Marshal(value)
	if err != nil {
		return nil, fmt.Errorf("payload: %w", err)
	}
	// Encode again, because protojson's whitespace varies between builds.
	var compact any
	if err := json.Unmarshal(text, &compact); err != nil {
		return nil, fmt.Errorf("payload: %w", err)
	}
	if text, err = json.Marshal(compact, json.Deterministic(true)); err != nil {
		return nil, fmt.Errorf("payload: %w", err)
	}
	return text, nil
}
