// This program embeds the store to see every publication, and to refuse one.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/guardyn-edge/guardyn/control"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/store"
)

var errVeto = errors.New("vetoed")

type wrappedStore struct {
	*store.DB
	veto bool
}

func (s *wrappedStore) Publish(ctx context.Context, p control.Publication) error {
	if s.veto {
		return errVeto
	}
	fmt.Println("publishing generation", p.Activation.Generation)
	return s.DB.Publish(ctx, p)
}

func main() {
	const database = "sqlite:program.db"
	ctx := context.Background()
	check(store.Migrate(ctx, database))
	st := &wrappedStore{DB: must(store.Open(ctx, database))}
	defer st.Close()
	svc := must(control.New(control.Config{Store: st, SigningKey: must(seal.GenerateSigningKey())}))
	token := must(control.Bootstrap(ctx, st, time.Now(), "operator@example.com", "main")).Token.Secret
	operator := must(svc.Authenticate(ctx, token))

	must(svc.CreateZone(ctx, operator, "example.org"))
	oneZone := &control.Scope{Zones: []string{"example.org"}}
	publish := func(name string, scope *control.Scope) error {
		must(svc.AddRecord(ctx, operator, "example.org", control.RecordInput{Name: name, Type: "A", Content: "192.0.2.1"}))
		_, err := svc.Apply(ctx, operator, control.ApplyRequest{Scope: scope, AcceptDisruption: true})
		return err
	}

	check(publish("a", nil))
	check(publish("b", nil))
	check(publish("c", oneZone))
	must(svc.Rollback(ctx, operator, control.RollbackRequest{Scope: oneZone, AcceptDisruption: true}))
	must(svc.Rollback(ctx, operator, control.RollbackRequest{Version: 1, AcceptDisruption: true}))

	st.veto = true
	fmt.Println("vetoed:", errors.Is(publish("d", oneZone), errVeto))
	fmt.Println("live:", must(svc.ConfigStatus(ctx, operator)).Live.Version)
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
