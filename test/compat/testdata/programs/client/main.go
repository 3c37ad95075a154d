// This program edits, publishes and rolls back a zone through the HTTP API.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"github.com/guardyn-edge/guardyn/api/client"
)

func main() {
	ctx := context.Background()
	c := must(client.New(os.Getenv("GUARDYN_API_URL"), os.Getenv("GUARDYN_TOKEN"), nil))

	must(c.CreateZone(ctx, client.NewZone{Name: "example.org"}))
	for _, name := range []string{"www", "api"} {
		must(c.AddRecord(ctx, "example.org", client.RecordEdit{Name: name, Type: "A", Content: "192.0.2.1"}))
		fmt.Println("unpublished:", must(c.Config(ctx)).HasUnpublishedChanges)
		applied := must(c.Apply(ctx, client.ApplyRequest{AcceptDisruption: true}))
		fmt.Println("applied:", applied.Applied, applied.Version)
	}
	must(c.Rollback(ctx, client.RollbackRequest{AcceptDisruption: true}))
	fmt.Println("live:", must(c.Config(ctx)).Live.Version)

	_, err := c.Zone(ctx, "missing.example")
	failure, ok := errors.AsType[*client.Error](err)
	if !ok {
		log.Fatalf("got %v, want a client.Error", err)
	}
	fmt.Println("missing zone:", failure.Status, failure.Code)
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
