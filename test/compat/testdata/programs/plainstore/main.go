// This program serves the API from a store that has only the methods of control.Store.
package main

import (
	"context"
	"fmt"
	"log"
	"net/http/httptest"
	"time"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/control"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/store"
)

type plainStore struct{ control.Store }

func main() {
	const database = "sqlite:program.db"
	ctx := context.Background()
	check(store.Migrate(ctx, database))
	db := must(store.Open(ctx, database))
	defer db.Close()
	st := plainStore{db}
	svc := must(control.New(control.Config{Store: st, SigningKey: must(seal.GenerateSigningKey())}))
	token := must(control.Bootstrap(ctx, st, time.Now(), "operator@example.com", "main")).Token.Secret
	operator := must(svc.Authenticate(ctx, token))

	server := httptest.NewServer(must(api.NewHandler(svc, api.Options{})))
	defer server.Close()
	c := must(api.NewClient(server.URL, token, nil))

	must(svc.CreateZone(ctx, operator, "example.org"))
	for _, name := range []string{"www", "api"} {
		must(svc.AddRecord(ctx, operator, "example.org", control.RecordInput{Name: name, Type: "A", Content: "192.0.2.1"}))
		fmt.Println("unpublished:", must(c.Config(ctx)).HasUnpublishedChanges)
		applied := must(c.Apply(ctx, api.ApplyRequest{AcceptDisruption: true}))
		fmt.Println("applied:", applied.Applied, applied.Version)
	}
	fmt.Println("unpublished:", must(c.Config(ctx)).HasUnpublishedChanges)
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
