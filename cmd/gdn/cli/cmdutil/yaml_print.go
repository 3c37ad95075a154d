package cmdutil

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"io"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/internal/text/strictyaml"
)

// printYAML prints v as YAML that ReadYAML accepts, using its JSON field names and order.
func (a *Invocation) printYAML(v any) error {
	text, err := json.Marshal(v, json.Deterministic(true))
	if err != nil {
		return fmt.Errorf("print YAML: %w", err)
	}
	out, err := FormatYAML(text)
	if err != nil {
		return fmt.Errorf("print YAML: %w", err)
	}
	_, err = io.WriteString(a.Stdout, out)
	return err
}

// yamlBatch is the number of JSON bytes that are encoded at once. The encoder retains every event
// of a document, which takes about 200 times that size, and copies them each time their list grows.
const yamlBatch = 2 << 10

// FormatYAML converts valid JSON to YAML, preserving field order.
func FormatYAML(text []byte) (string, error) {
	var w yamlWriter
	w.value(text, "")
	return w.out.String(), w.err
}

// A yamlWriter encodes large collections in batches, stopping at the first error.
type yamlWriter struct {
	out strings.Builder
	err error
}

func isLargeCollection(v jsontext.Value) bool {
	return len(v) > yamlBatch && (v.Kind() == '{' || v.Kind() == '[')
}

func (w *yamlWriter) value(v jsontext.Value, indent string) {
	if !isLargeCollection(v) {
		w.write(w.encode(w.node(v)), indent)
		return
	}
	batch, size := &yaml.Node{Kind: yaml.SequenceNode}, 0
	if v.Kind() == '{' {
		batch.Kind = yaml.MappingNode
	}
	flush := func() {
		if size > 0 {
			w.write(w.encode(batch), indent)
		}
		batch.Content, size = nil, 0
	}
	for name, child := range strictyaml.Children(v) {
		if batch.Kind == yaml.MappingNode {
			if key, ok := w.keyLine(name, child); ok {
				flush()
				w.write(key, indent)
				w.value(child, indent+"  ")
				continue
			}
			batch.Content = append(batch.Content, stringNode(name))
		}
		batch.Content = append(batch.Content, w.node(child))
		if size += len(name) + len(child); size > yamlBatch {
			flush()
		}
	}
	flush()
}

// keyLine returns the line "NAME:" if value should be written in batches below it.
func (w *yamlWriter) keyLine(name string, value jsontext.Value) (string, bool) {
	if !isLargeCollection(value) {
		return "", false
	}
	text := w.encode(&yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{stringNode(name), stringNode("x")}})
	key := strings.TrimSuffix(text, " x\n")
	return key + "\n", !strings.Contains(key, "\n") // a very long key takes two lines
}

func (w *yamlWriter) write(text, indent string) {
	for line := range strings.Lines(text) {
		if line != "\n" {
			w.out.WriteString(indent)
		}
		w.out.WriteString(line)
	}
}

func (w *yamlWriter) node(v jsontext.Value) (n *yaml.Node) {
	if w.err == nil {
		n, w.err = yamlNode(jsontext.NewDecoder(bytes.NewBuffer(v)))
	}
	return n
}

func (w *yamlWriter) encode(node *yaml.Node) string {
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	if w.err == nil {
		w.err = encoder.Encode(node)
	}
	return safetext.TerminalLines(out.String())
}

func yamlNode(d *jsontext.Decoder) (*yaml.Node, error) {
	token, err := d.ReadToken()
	if err != nil {
		return nil, err
	}
	switch kind := token.Kind(); kind {
	case '{', '[':
		node := &yaml.Node{Kind: yaml.MappingNode, Tag: "!!map"}
		if kind == '[' {
			node = &yaml.Node{Kind: yaml.SequenceNode, Tag: "!!seq"}
		}
		for d.PeekKind() != '}' && d.PeekKind() != ']' {
			child, err := yamlNode(d)
			if err != nil {
				return nil, err
			}
			node.Content = append(node.Content, child)
		}
		if len(node.Content) == 0 {
			node.Style = yaml.FlowStyle
		}
		_, err := d.ReadToken()
		return node, err
	case '"':
		return stringNode(token.String()), nil
	case '0':
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!int", Value: token.String()}, nil
	case 't', 'f':
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!bool", Value: token.String()}, nil
	default:
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!null", Value: "null"}, nil
	}
}

func stringNode(s string) *yaml.Node {
	node := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: s}
	if s == "<<" || strings.ContainsFunc(s, func(r rune) bool { return r != '\n' && safetext.IsControl(r) }) {
		node.Style = yaml.DoubleQuotedStyle
	}
	return node
}
