package source

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/terraform-plugin-go/tftypes"
)

func read(t *testing.T, files map[string]string) *Config {
	t.Setenv("TF_DATA_DIR", "")
	dir := t.TempDir()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return Read(dir)
}

func object(attributes map[string]tftypes.Type) tftypes.Object {
	return tftypes.Object{AttributeTypes: attributes}
}

var (
	authType  = object(map[string]tftypes.Type{"users": tftypes.Map{ElementType: tftypes.String}})
	siteTypes = map[string]tftypes.Object{"guardyn_site": object(map[string]tftypes.Type{
		"paths": tftypes.Map{ElementType: object(map[string]tftypes.Type{"auth": authType, "strip": tftypes.Bool})},
		"rules": tftypes.List{ElementType: object(map[string]tftypes.Type{"action": tftypes.String})},
	})}
)

func site(body string) string { return "resource \"guardyn_site\" \"it\" {\n" + body + "\n}\n" }

const manifest = `{"Modules": [{"Key": "", "Dir": "."}, {"Key": "a", "Dir": "m"}]}`

func TestUnknownKeys(t *testing.T) {
	type files = map[string]string
	only := func(text string) files { return files{"main.tf": text} }
	for _, tt := range []struct {
		name  string
		files files
		want  string
	}{
		{"correct keys", only(site(`paths = { "/a" = { auth = { users = { any = other.x.y } } }, "/b" = null }`)), ""},
		{"another resource", only(`resource "other" "it" { paths = { "/a" = { typo = 1 } } }`), ""},
		{"in a map", only(site("paths = {\n\"/a\" = {\nauthentication = {}\n}\n}")), "main.tf:4 paths[*] authentication"},
		{"at depth", only(site(`paths = { "/a" = { auth = { "user" = {} } } }`)), "main.tf:2 paths[*].auth user"},
		{"in a list", only(site(`rules = [{ action = "a" }, { acton = "b" }]`)), "main.tf:2 rules[*] acton"},
		{"beside a nested block", only(site("lifecycle {}\nrules = [{ typo = 1 }]")), "main.tf:3 rules[*] typo"},
		{"in either branch", only(site(`rules = other.x.y ? [] : ([{ typo = 1 }])`)), "main.tf:2 rules[*] typo"},
		{"beside an unknown list", only(site(`rules = concat(other.x.y, [{ typo = 1 }])`)), "main.tf:2 rules[*] typo"},
		{"in a loop over an unknown list", only(site(`paths = { for p in other.x.y : p => { typo = p } }`)), "main.tf:2 paths[*] typo"},
		{"a loop variable hides nothing", only(site(`rules = [for r in [{ kind = "a" }] : { action = r.kind }]`)), ""},
		{
			"in a local with unknown parts",
			only(site("paths = local.a") + "locals {\na = merge(local.b, {})\nb = { \"/a\" = { typo = upper(other.x.y) } }\n}"),
			"main.tf:2 paths[*] typo",
		},
		{"in a cycle", only(site("paths = local.a") + "locals {\na = local.a\n}"), ""},
		{"in a default", only(site("rules = var.r") + `variable "r" { default = [{ typo = 1 }] }`), "main.tf:2 rules[*] typo"},
		{
			"in a file of variables",
			files{"main.tf": site("rules = var.r") + `variable "r" { default = [] }`, "x.auto.tfvars": `r = [{ typo = 1 }]`},
			"main.tf:2 rules[*] typo",
		},
		{
			"in YAML, through for_each",
			files{
				"main.tf":    site("for_each = yamldecode(file(\"${path.module}/sites.yaml\"))\npaths = try(each.value.paths, null)"),
				"sites.yaml": "a: {}\nb: {note: x, paths: {/a: {typo: 1}}}\nc: {paths: {/a: {typo: 2}}}",
			},
			"main.tf:3 paths[*] typo",
		},
		{
			"in the argument of a module",
			files{
				"main.tf": "module \"a\" {\nsource = \"./m\"\nr = [{ typo = 1 }]\n}", "m/site.tf": site("rules = var.r") + `variable "r" {}`,
				".terraform/modules/modules.json": manifest,
			},
			"m/site.tf:2 rules[*] typo",
		},
		{"in a module that is not called", files{"m/site.tf": site("rules = [{ typo = 1 }]"), ".terraform/modules/modules.json": manifest}, ""},
		{"in JSON", files{"a.tf.json": `{"resource": {"guardyn_site": {"it": {"rules": [{"typo": "${other.x.y}"}]}}}}`}, "a.tf.json:1 rules[*] typo"},
		{"with a BOM and CRLF", files{"a.tofu": "\ufeff" + strings.ReplaceAll(site("rules = [{ typo = 1 }]"), "\n", "\r\n")}, "a.tofu:2 rules[*] typo"},
		{"in files that Terraform ignores", files{".a.tf": site("rules = [{ typo = 1 }]"), "a.tf~": site("rules = [{ typo = 1 }]")}, ""},
		{"behind lookup", only(site(`rules = lookup({ r = [{ typo = 1 }] }, "r", null)`)), "main.tf:2 rules[*] typo"},
		{"once for a merge", only(site("paths = merge({\n\"/a\" = { typo = 1 }\n}, {})")), "main.tf:3 paths[*] typo"},
		{
			"in a constant, for unknown instances",
			only(site("for_each = other.x.y\nrules = other.x.z ? local.r : []") + "locals {\nr = [{ typo = 1 }]\n}"),
			"main.tf:3 rules[*] typo",
		},
		{
			"in a variable of any type",
			only(site("count = length(var.r)\nrules = var.r") + "variable \"r\" {\ntype = list(any)\ndefault = [{ typo = 1 }]\n}"),
			"main.tf:3 rules[*] typo",
		},
		{"in an override", files{"main.tf": site("rules = []"), "a_override.tf": site("rules = [{ typo = 1 }]")}, "a_override.tf:2 rules[*] typo"},
		{"broken files", files{"a.tf": "resource {{", "b.tf.json": "[", "c.tf": "\x00"}, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var got []string
			for _, k := range read(t, tt.files).UnknownKeys(siteTypes) {
				got = append(got, fmt.Sprintf("%s:%d %s %s", filepath.ToSlash(k.File), k.Line, k.Object, k.Key))
			}
			if strings.Join(got, "; ") != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}

// TestValidConfigurations has values with other keys, none of which reaches a resource.
func TestValidConfigurations(t *testing.T) {
	const inputs = `
variable "other" { default = [{ note = "a" }] }
variable "kind" { default = "pool" }
variable "typed" {
  type    = list(object({ action = string, unset = optional(string) }))
  default = [{ action = "a", note = "a" }]
}
locals {
  wrapped = { rules = [{ action = "a" }], note = { a = 1 } }
  old     = { "/a" = { upstream = "a" } }
  single  = { action = { note = 1 } }
}
`
	for name, files := range map[string]map[string]string{
		"dropped by a type":         {"main.tf": site("rules = var.typed")},
		"no instance":               {"main.tf": site("count = var.kind == \"site\" ? 1 : 0\nrules = var.other")},
		"an unknown count":          {"main.tf": site("count = other.x.y\nrules = var.other")},
		"an empty for_each":         {"main.tf": site("for_each = {}\nrules = var.other")},
		"the other branch":          {"main.tf": site("rules = can(local.wrapped.rules) ? local.wrapped.rules : local.wrapped")},
		"an unknown condition":      {"main.tf": site(`rules = upper(var.kind) == "SITE" ? var.other : []`)},
		"a filtered loop":           {"main.tf": site(`rules = [for r in var.other : r if upper(r.note) == "B"]`)},
		"a fallback":                {"main.tf": site("rules = try(local.wrapped.rules, local.wrapped)")},
		"a second choice":           {"main.tf": site("rules = coalesce(local.wrapped.rules, var.other)")},
		"a failed conversion":       {"main.tf": site("rules = try(tolist(local.single), [local.single])")},
		"replaced in a merge":       {"main.tf": site(`paths = merge(local.old, { for k, v in local.old : k => { strip = true } })`)},
		"perhaps replaced":          {"main.tf": site("paths = merge(local.old, other.x.y)")},
		"set to null":               {"main.tf": site("rules = [for r in var.other : merge(r, { note = null })]")},
		"replaced by a tfvars file": {"main.tf": site("rules = var.other"), "terraform.tfvars.json": `{"other": []}`},
		"replaced by an override":   {"main.tf": site("rules = var.other"), "a_override.tf": site("rules = []")},
		"replaced for OpenTofu":     {"main.tf": site("rules = var.other"), "main.tofu": site("")},
	} {
		files["inputs.tf"] = inputs
		if found := read(t, files).UnknownKeys(siteTypes); len(found) > 0 {
			t.Errorf("%s: %v", name, found)
		}
	}
}

func TestZonesSetting(t *testing.T) {
	const declarations = `
variable "zone" { default = "overridden.example" }
resource "guardyn_zone" "it" { name = "a.example" }
`
	for _, tt := range []struct {
		body     string
		zones    []string
		complete bool
	}{
		{"zone = var.zone", nil, true},
		{"zone = guardyn_zone.it.name\ncompression = false", []string{"a.example"}, true},
		{"for_each = toset([\"b.example\"])\nzone = each.key\ncompression = false", []string{"b.example"}, true},
		{"zone = var.zone\ncompression = false", nil, false},
	} {
		config := read(t, map[string]string{"main.tf": declarations + "resource \"guardyn_settings\" \"it\" {\n" + tt.body + "\n}"})
		if zones, complete := config.ZonesSetting("guardyn_settings", "compression"); !slices.Equal(zones, tt.zones) || complete != tt.complete {
			t.Errorf("%s: got %v, %t", tt.body, zones, complete)
		}
	}
}
