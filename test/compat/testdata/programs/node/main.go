// This program hosts a node's agent. It receives a version, and then starts again from its state.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/node"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/snapshot"
)

// host prints the zones of each version that it serves.
type host struct{ served func() }

func (h host) Prepare(_ context.Context, c *seal.Candidate, _, _ uint64) (node.Prepared, error) {
	return prepared{c.Snapshot(), h.served}, nil
}

type prepared struct {
	snap   *snapshot.Snapshot
	served func()
}

func (p prepared) Swap() {
	for z := range p.snap.Zones() {
		fmt.Println("serving", z.Name, "in version", p.snap.Meta().Version)
	}
	p.served()
}

func main() {
	dir := must(node.OpenStateDir("state"))
	defer dir.Close()
	ctx, stop := context.WithCancel(context.Background())
	config := node.Config{
		Source: must(api.NewNodeClient(os.Getenv("GUARDYN_API_URL"), os.Getenv("GUARDYN_NODE_TOKEN"), nil)),
		Keys:   must(seal.ParseTrustedKeys(os.Getenv("GUARDYN_CONFIG_PUBLIC_KEYS"))),
		Host:   host{served: stop},
		Dir:    dir,
	}

	first := must(node.New(config))
	fmt.Println("started from state:", must(first.Boot(ctx)))
	if err := first.Run(ctx); ctx.Err() == nil {
		log.Fatalf("the agent stopped before it served a version: %v", err)
	}

	second := must(node.New(config))
	fmt.Println("started from state:", must(second.Boot(context.Background())))
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
