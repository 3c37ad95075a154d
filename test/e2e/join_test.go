package e2e_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
)

// TestJoin follows "Add nodes" in standalone.md.
func TestJoin(t *testing.T) {
	t.Parallel()
	m, node := newMachine(t, gdn), newMachine(t, gdn)
	node.roots = m.roots
	origin, deadOrigin, files := startOrigin(t), freeAddr(t), t.TempDir()
	m.standalone([]string{"GUARDYN_NODE_LISTEN=" + freeAddr(t)}, "--allow-origins", "127.0.0.1", "--default-site", siteHost, "--allow-files", files)
	m.gdn("site", "add", "down.example.com", "--origin", deadOrigin, "--no-tls")
	m.gdn("site", "add", "half.example.com", "--origin", deadOrigin, "--origin", origin, "--no-tls")
	m.gdn("site", "add", "files.example.com", "--files", files, "--no-tls")
	m.publish(origin)
	m.must(os.Remove(files))

	printed := m.gdn("join-token", "create")
	command := strings.Fields(regexp.MustCompile(`join \S+ gdnjoin_\S+`).FindString(printed))
	with := func(flags ...string) []string { return slices.Concat(command, flags) }
	env := []string{
		"GUARDYN_STATE_DIR=" + node.data, "GUARDYN_ADMIN_LISTEN=" + node.admin,
		"GUARDYN_HTTP_LISTEN=" + node.http, "GUARDYN_HTTPS_LISTEN=" + node.https,
	}

	// None of these failures uses up the token.
	node.fails("mistyped", env, "join", command[1], command[2]+"x")
	node.fails(`a node named "local" exists`, env, with("--name", "local")...)
	node.fails("cannot store", env, with("--data", filepath.Join(node.file("file", ""), "below"))...)
	node.fails("free the port", append(env, "GUARDYN_HTTP_LISTEN="+m.http), command...)

	node.server = startBinary(t, node.binary, "node", env, with("--name", "second")...)
	for _, line := range []string{
		"cannot serve down.example.com", "cannot serve files.example.com", "can serve half.example.com only in part", "1 of 4 sites passed",
	} {
		node.awaitLog(line)
	}
	for _, server := range []*machine{m, node} {
		m.must(postPage(server.client(true, false), "https"))
		m.must(httpOK("http://" + server.http + "/")) // the default site
	}
	node.fails("already used", env, with("--data", t.TempDir())...)
	var listed []client.Node
	m.must(json.Unmarshal([]byte(m.gdn("node", "list", "--json")), &listed))
	if len(listed) != 2 || !listed[1].Cohort {
		t.Errorf("the nodes are %+v", listed)
	}

	// The stored file is all that a later start needs.
	node.stop()
	node.server = startBinary(t, node.binary, "rebooted", nil, "edge", "--env-file", filepath.Join(node.data, "edge.env"))
	m.await("the node", func() error { return postPage(node.client(true, false), "https") })
	node.stop()

	// gdn restart repeats the join command, whose token is used.
	node.server = startBinary(t, node.binary, "repeated", env, command...)
	node.awaitLog("sites passed")
	_, err := node.restart(nil)
	m.must(err)
	m.gdn("record", "add", "example.com", "note", "TXT", "joined")
	m.gdn("apply", "--wait")
	m.must(postPage(node.client(true, false), "https"))
}
