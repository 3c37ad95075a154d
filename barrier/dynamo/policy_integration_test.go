//go:build integration

package dynamo_test

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/barrier/dynamo"
	"github.com/guardyn-edge/guardyn/bridge/source/dynamosource"
	"github.com/guardyn-edge/guardyn/test/support/testdynamo"
)

// iamActions returns the permissions that a request needs. IAM authorises a transaction by its
// parts.
func iamActions(t *testing.T, r request) (actions []string) {
	if r.operation != "TransactWriteItems" {
		return []string{"dynamodb:" + r.operation}
	}
	var body struct{ TransactItems []map[string]any }
	ok(t, json.Unmarshal([]byte(r.body), &body))
	for _, part := range body.TransactItems {
		for kind := range part {
			actions = append(actions, "dynamodb:"+kind+"Item")
		}
	}
	return actions
}

// The documented policy must list exactly the actions that a bridge uses.
func TestIntegrationDocumentedPolicy(t *testing.T) {
	ctx, w, table := t.Context(), newWire(), testdynamo.Name()
	client := testdynamo.Client(t, w.use)
	ok(t, dynamo.CreateTable(ctx, client, table))
	source := must(dynamosource.Open(ctx, client, table, "plant"))(t)
	must(source.CreateIfAbsent(ctx, []byte("version: 1\n")))(t)
	must(source.SaveIfVersion(ctx, 1, must(source.Read(ctx))(t).Body))(t)
	s := open(t, options(table), w.use)
	roster := members(t, s, 1)
	ok(t, s.Put(ctx, "test:document", []byte("document")))
	must(s.Acquire(ctx, "holder", barrier.MaxLease))(t)
	ack(t, s, must(s.Propose(ctx, proposal(roster)))(t).Ref, roster.Members...)
	var used []string
	for _, r := range w.requests() {
		used = append(used, iamActions(t, r)...)
	}
	// Include calls on rare paths, such as cleanup.
	call := regexp.MustCompile(`client\.(\w+)\(ctx`)
	for _, pattern := range []string{"*.go", "../../bridge/source/dynamosource/*.go"} {
		for _, file := range must(filepath.Glob(pattern))(t) {
			if strings.HasSuffix(file, "_test.go") {
				continue
			}
			for _, m := range call.FindAllSubmatch(must(os.ReadFile(file))(t), -1) {
				used = append(used, iamActions(t, request{operation: string(m[1]), body: "{}"})...)
			}
		}
	}
	slices.Sort(used)
	used = slices.Compact(used)

	_, section, _ := bytes.Cut(must(os.ReadFile("../../docs/operations/bridge.md"))(t), []byte("## DynamoDB"))
	_, block, _ := bytes.Cut(section, []byte("```text"))
	var policy struct{ Statement [1]struct{ Action []string } }
	ok(t, json.NewDecoder(bytes.NewReader(block)).Decode(&policy))
	if allowed := policy.Statement[0].Action; !slices.Equal(allowed, used) {
		t.Errorf("the policy allows %v, but a bridge uses %v", allowed, used)
	}
}
