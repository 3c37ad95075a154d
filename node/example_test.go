package node_test

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/guardyn-edge/guardyn/node"
	"github.com/guardyn-edge/guardyn/seal"
)

// emptySource has no configuration to offer, and passes on the node's reports.
type emptySource struct{ report func(node.Ack) }

func (emptySource) Poll(context.Context, node.Poll) (node.Answer, error) { return node.Answer{}, nil }

func (s emptySource) Ack(_ context.Context, a node.Ack) error {
	s.report(a)
	return nil
}

// printingHost stands in for a data plane.
type printingHost struct{ version uint64 }

func (printingHost) Prepare(_ context.Context, c *seal.Candidate, _, _ uint64) (node.Prepared, error) {
	return printingHost{c.Snapshot().Meta().Version}, nil
}

func (h printingHost) Swap() { fmt.Println("serving version", h.version) }

func ExampleSource() {
	check := func(err error) {
		if err != nil {
			log.Fatal(err)
		}
	}
	path, err := os.MkdirTemp("", "node-")
	check(err)
	defer os.RemoveAll(path)
	dir, err := node.OpenStateDir(path)
	check(err)
	defer dir.Close()
	key, err := seal.GenerateSigningKey()
	check(err)
	keys, err := seal.Trust(key.Public())
	check(err)

	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	source := emptySource{func(a node.Ack) {
		fmt.Printf("build %s serves version %d\n", a.Build.Version, a.Version)
		stop()
	}}
	agent, err := node.New(node.Config{Source: source, Host: printingHost{}, Keys: keys, Dir: dir, Build: &node.Build{Version: "custom"}})
	check(err)
	_, err = agent.Boot(ctx)
	check(err)
	check(agent.Run(ctx))
	// Output: build custom serves version 0
}
