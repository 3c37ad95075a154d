package strictyaml

import (
	"bytes"
	"errors"
	"io"
	"regexp"

	"go.yaml.in/yaml/v3"
)

const secondDocument = "the file contains a second document; put each document in its own file"

var (
	escapedSlash = []byte(`\/`)
	version12    = regexp.MustCompile(`^([ \t]*(#.*)?\n)*%YAML[ \t]+1\.2\b`)
)

// acceptVersion12 rewrites a "%YAML 1.2" directive to the only version that the parser accepts.
func acceptVersion12(source []byte) []byte {
	if match := version12.Find(source); match != nil {
		source = bytes.Clone(source)
		source[len(match)-1] = '1'
	}
	return source
}

// parse returns the tree of the only document in p, and its ambiguities.
func (p part) parse() (root *yaml.Node, warnings []Problem, problem *Problem) {
	if !fitsTree(p.text) {
		return nil, nil, p.unsplittable()
	}
	// The parser lacks the escape \/ of YAML 1.2, and only it knows which text is double-quoted. So
	// parse with two different escapes in its place. The values differ exactly at the slashes.
	text, slashes := p.text, bytes.Contains(p.text, escapedSlash)
	if slashes {
		text = bytes.ReplaceAll(p.text, escapedSlash, []byte(`\a`))
	}
	r := bytes.NewReader(text)
	documents, err := parse(r)
	switch {
	case err != nil:
		problem := syntaxProblem(text, r.Len(), err)
		problem.Line += p.line - 1
		return nil, nil, &problem
	case len(documents) == 0:
		return nil, nil, &Problem{0, "the file is empty"}
	case len(documents) > 1:
		return nil, nil, &Problem{documents[1].Line + p.line - 1, secondDocument}
	}
	if slashes {
		twins, _ := parse(bytes.NewReader(bytes.ReplaceAll(p.text, escapedSlash, []byte(`\b`))))
		restoreSlashes(documents, twins)
	}
	root = documents[0].Content[0]
	visit(root, func(n *yaml.Node) { n.Line += p.line - 1 })
	return root, ambiguities(p, root), nil
}

func visit(n *yaml.Node, f func(*yaml.Node)) {
	f(n)
	for _, child := range n.Content {
		visit(child, f)
	}
}

func restoreSlashes(nodes, twins []*yaml.Node) {
	for i, twin := range twins {
		if n := nodes[i]; n.Value != twin.Value {
			value := []byte(n.Value)
			for at := range value {
				if value[at] != twin.Value[at] {
					value[at] = '/'
				}
			}
			n.Value = string(value)
		}
		restoreSlashes(nodes[i].Content, twin.Content)
	}
}

// parse returns up to two documents from r. It skips empty ones, such as after a trailing "---".
func parse(r io.Reader) ([]*yaml.Node, error) {
	var documents []*yaml.Node
	for decoder := yaml.NewDecoder(r); len(documents) < 2; {
		n := new(yaml.Node)
		if err := decoder.Decode(n); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, err
		}
		if root := n.Content[0]; root.Tag != "!!null" || root.Value != "" || root.Anchor != "" {
			documents = append(documents, n)
		}
	}
	return documents, nil
}
