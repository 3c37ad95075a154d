package strictyaml

import (
	"fmt"
	"slices"

	"go.yaml.in/yaml/v3"
)

func isMerge(key *yaml.Node) bool { return key.Tag == "!!merge" }

// expand calls write with the node that alias refers to.
func (b *builder) expand(alias *yaml.Node, write func(*yaml.Node)) {
	if len(b.expanding) > MaxDepth || slices.Contains(b.expanding, alias) {
		b.fatal = &Problem{alias.Line, "this alias refers to itself or through too many others; write the value out"}
		return
	}
	b.expanding = append(b.expanding, alias)
	write(alias.Alias)
	b.expanding = b.expanding[:len(b.expanding)-1]
}

// charge counts n against the expansion limit if an alias led to it. It reports whether the
// conversion may continue.
func (b *builder) charge(n *yaml.Node) bool {
	if len(b.expanding) > 0 && b.fatal == nil {
		if b.expanded += len(n.Value) + len(`"",`); b.expanded > b.limits.expansion {
			b.fatal = &Problem{b.expanding[0].Line, fmt.Sprintf(
				"aliases expand to more than %d bytes; use fewer aliases, or write the values out", b.limits.expansion)}
		}
	}
	return b.fatal == nil
}

// merge adds the value of a "<<" key to the open mapping. Earlier mappings take precedence.
func (b *builder) merge(n *yaml.Node) {
	switch {
	case !b.charge(n):
	case n.Kind == yaml.AliasNode:
		b.expand(n, b.merge)
	case n.Kind == yaml.MappingNode:
		b.fields(n, true)
	case n.Kind == yaml.SequenceNode:
		for _, item := range n.Content {
			b.merge(item)
		}
	default:
		b.report(n.Line, "only mappings can be merged; write <<: *NAME, where &NAME marks a mapping")
	}
}

// Expanded returns the approximate number of bytes that aliases added to the document.
func (d *Document) Expanded() int { return d.expanded }
