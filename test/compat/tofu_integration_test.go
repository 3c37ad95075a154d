//go:build integration

package compat

import "github.com/guardyn-edge/guardyn/test/support/testtofu"

// openTofu returns OpenTofu, initialized in g's directory with the provider of the source tree at
// root. The provider uses g's control plane and token.
func (g gdn) openTofu(root string) gdn {
	program, env := testtofu.Install(g.t, root)
	tofu := g.using(program).with(env...).with("TF_DATA_DIR=" + g.t.TempDir())
	tofu.run("init")
	return tofu
}
