// Package source reads the files of a Terraform configuration, for what the plugin protocol does not
// tell a provider.
//
// Terraform converts a nested value to the type in the schema before it sends it, and drops unknown
// keys without a word. A dynamic attribute would keep them, but has no sensitive or write-only parts.
//
// Terraform has already validated the files, so this package skips whatever it cannot read.
package source

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	hcljson "github.com/hashicorp/hcl/v2/json"
)

// Config is a root module with the modules that it calls.
type Config struct {
	dir     string
	modules map[string]hcl.Blocks // by directory, relative to dir
	dirs    map[string]string     // by the path of calls, such as "edge.sites"
}

// Read reads the configuration in dir. Terraform starts providers in the root module's directory.
func Read(dir string) *Config {
	c := &Config{dir: dir, modules: map[string]hcl.Blocks{}, dirs: map[string]string{"": "."}}
	var installed struct{ Modules []struct{ Key, Dir string } }
	data := cmp.Or(os.Getenv("TF_DATA_DIR"), ".terraform")
	text, _ := os.ReadFile(c.path(data, "modules", "modules.json"))
	_ = json.Unmarshal(text, &installed) // a configuration without modules has no such file
	for _, m := range installed.Modules {
		c.dirs[m.Key] = m.Dir
	}
	return c
}

// path resolves a name as Terraform does.
func (c *Config) path(parts ...string) string {
	name := filepath.Join(parts...)
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(c.dir, name)
}

var moduleSchema = &hcl.BodySchema{Blocks: []hcl.BlockHeaderSchema{
	{Type: "resource", LabelNames: []string{"type", "name"}},
	{Type: "module", LabelNames: []string{"name"}},
	{Type: "variable", LabelNames: []string{"name"}},
	{Type: "locals"},
}}

// blocks returns the blocks of the module in dir.
func (c *Config) blocks(dir string) hcl.Blocks {
	blocks, cached := c.modules[dir]
	if cached {
		return blocks
	}
	for _, body := range c.parse(dir, "*.tf", "*.tofu") {
		content, _, _ := body.PartialContent(moduleSchema)
		blocks = append(blocks, content.Blocks...)
	}
	c.modules[dir] = blocks
	return blocks
}

// parse returns the files in dir that match a pattern, with or without the suffix ".json".
func (c *Config) parse(dir string, patterns ...string) (bodies []hcl.Body) {
	entries, _ := os.ReadDir(c.path(dir))
	for _, entry := range entries {
		stem, isJSON := strings.CutSuffix(entry.Name(), ".json")
		selected := slices.ContainsFunc(patterns, func(pattern string) bool {
			matches, _ := filepath.Match(pattern, stem)
			return matches
		})
		if !selected || strings.HasPrefix(stem, ".") {
			continue
		}
		name := filepath.Join(dir, entry.Name())
		text, _ := os.ReadFile(c.path(name))
		var file *hcl.File
		if isJSON {
			file, _ = hcljson.Parse(text, name)
		} else {
			file, _ = hclsyntax.ParseConfig(text, name, hcl.InitialPos)
		}
		bodies = append(bodies, file.Body)
	}
	return bodies
}

// attributes ignores nested blocks, such as lifecycle.
func attributes(body hcl.Body) hcl.Attributes {
	all, _ := body.JustAttributes()
	return all
}

// resources calls visit for each resource block of each instance of a module.
func (c *Config) resources(m *module, visit func(*module, *hcl.Block)) {
	for _, block := range c.blocks(m.dir) {
		switch block.Type {
		case "resource":
			visit(m, block)
		case "module":
			key := strings.TrimPrefix(m.key+"."+block.Labels[0], ".")
			if _, installed := c.dirs[key]; !installed {
				continue
			}
			arguments := attributes(block.Body)
			for _, caller := range m.instances(arguments) {
				c.resources(c.instantiate(key, caller.bind(arguments)), visit)
			}
		}
	}
}

// ZonesSetting returns the zones whose resources of a type set an attribute. The list is incomplete if
// one of those zones is not known from the files.
func (c *Config) ZonesSetting(resourceType, attribute string) (zones []string, complete bool) {
	complete = true
	// The command line can override any variable of the root module, so its default proves nothing.
	variables := bindings{}
	for _, block := range c.blocks(".").OfType("variable") {
		variables[block.Labels[0]] = unknown
	}
	c.resources(c.instantiate("", variables), func(m *module, block *hcl.Block) {
		arguments := attributes(block.Body)
		if block.Labels[0] != resourceType || arguments[attribute] == nil || arguments["zone"] == nil {
			return
		}
		for _, s := range m.instances(arguments) {
			name, known := s.text(arguments["zone"].Expr)
			if known {
				zones = append(zones, name)
			}
			complete = complete && known
		}
	})
	return zones, complete
}
