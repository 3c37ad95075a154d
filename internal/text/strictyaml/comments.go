package strictyaml

import (
	"slices"

	"go.yaml.in/yaml/v3"
)

// HasComments reports whether the first document of text has a comment. It is false for invalid YAML.
func HasComments(text []byte) bool {
	var document yaml.Node
	return yaml.Unmarshal(text, &document) == nil && hasComment(&document)
}

func hasComment(n *yaml.Node) bool {
	return n.HeadComment+n.LineComment+n.FootComment != "" || slices.ContainsFunc(n.Content, hasComment)
}
