package controlhost_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/protocol/nodejoin"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/test/support/suite"
	"github.com/guardyn-edge/guardyn/test/support/testpg"
	"github.com/guardyn-edge/guardyn/test/support/testport"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// nodeListen is an address on the in-memory network.
const nodeListen = "127.0.0.1:7443"

func joinToken(t *testing.T, op *client.Client, n client.NewJoinToken) (token nodejoin.Token, id string) {
	t.Helper()
	n.EncryptedSettings, n.EncryptedIdentities = "settings", "identities"
	created, err := op.CreateJoinToken(t.Context(), n)
	check(t, err)
	signer, err := seal.ParsePublicKey(created.PublicKey)
	check(t, err)
	return nodejoin.Token{Signer: signer, Secret: created.Secret}, created.ID
}

func wantRefusal(t *testing.T, err error, code string) {
	t.Helper()
	if refusal, ok := errors.AsType[*nodejoin.Refusal](err); !ok || refusal.Code != code {
		t.Errorf("got %v, want %s", err, code)
	}
}

func wantMembers(t *testing.T, op *client.Client, want int) {
	t.Helper()
	nodes, err := op.Nodes(t.Context(), client.PageOptions{})
	check(t, err)
	if len(nodes.Items) != want {
		t.Errorf("got %d nodes, want %d", len(nodes.Items), want)
	}
	for _, n := range nodes.Items {
		if !n.Cohort {
			t.Errorf("%s is not in the cohort", n.Name)
		}
	}
}

func TestRefusedJoinsChangeNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := inMemory(t)
		cfg.NodeListen = nodeListen
		op := operator(t, startControl(t, cfg))
		ctx := network.NewContext(t.Context(), cfg.Network)
		join := func(token nodejoin.Token, name string) error {
			_, err := nodejoin.Join(ctx, nodeListen, token, name)
			return err
		}
		used, usedID := joinToken(t, op, client.NewJoinToken{})
		expired, _ := joinToken(t, op, client.NewJoinToken{LifetimeSeconds: 1})
		revoked, revokedID := joinToken(t, op, client.NewJoinToken{})
		valid, validID := joinToken(t, op, client.NewJoinToken{})
		check(t, join(used, "first"))
		check(t, op.RevokeJoinToken(ctx, revokedID))
		time.Sleep(time.Second)

		for range 2 {
			wantRefusal(t, join(used, "second"), nodejoin.CodeUsed)
		}
		wantRefusal(t, join(expired, "second"), nodejoin.CodeExpired)
		wantRefusal(t, join(revoked, "second"), nodejoin.CodeRevoked)
		wantRefusal(t, join(nodejoin.Token{Signer: valid.Signer, Secret: "other"}, "second"), nodejoin.CodeUnknown)
		wantRefusal(t, join(valid, "first"), nodejoin.CodeNameTaken)
		wantRefusal(t, join(valid, ""), nodejoin.CodeNodeRefused)
		ofOtherFleet := nodejoin.Token{Signer: signingKey(t).Public(), Secret: valid.Secret}
		if err := join(ofOtherFleet, "second"); !errors.Is(err, nodejoin.ErrOtherServer) {
			t.Errorf("with another fleet's key: %v", err)
		}
		preview, err := nodejoin.Send(ctx, nodeListen, nodejoin.Request{Secret: valid.Secret, DryRun: true}, valid.Signer)
		if err != nil || preview.NodeToken != "" || preview.EncryptedIdentities != "" {
			t.Errorf("a dry run returned %+v, %v", preview, err)
		}
		wantMembers(t, op, 1)
		usable, err := op.JoinTokens(ctx, client.PageOptions{})
		if err != nil || len(usable.Items) != 1 || usable.Items[0].ID != validID {
			t.Errorf("usable tokens: %+v, %v", usable, err)
		}

		entries, err := op.Audit(ctx, client.AuditOptions{All: true})
		check(t, err)
		counts := map[string]int{}
		for _, e := range entries.Items {
			counts[e.Action]++
			counts[e.Actor]++
		}
		for key, want := range map[string]int{"join_token.create": 4, "join_token.revoke": 1, "join_token.use": 3, "join token " + usedID: 1} {
			if counts[key] != want {
				t.Errorf("%d audit entries have %q, want %d", counts[key], key, want)
			}
		}
	})
}

func TestNodeListenerExposesOnlyWhatNodesNeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := inMemory(t)
		cfg.NodeListen = nodeListen
		c := startControl(t, cfg)
		op := operator(t, c)
		next := signingKey(t)
		transport := &http.Transport{
			DialContext: cfg.Network.DialContext, DisableKeepAlives: true,
			TLSClientConfig: nodejoin.ClientTLS(cfg.SigningKey.Public(), next.Public()),
		}
		const closed = 0
		want := func(status int, path, bearer string) {
			t.Helper()
			req, err := http.NewRequest(http.MethodGet, "https://"+nodeListen+path, nil)
			check(t, err)
			req.Header.Set("Authorization", "Bearer "+bearer)
			got := closed
			if resp, err := transport.RoundTrip(req); err == nil {
				got = resp.StatusCode
				resp.Body.Close()
			}
			if got != status {
				t.Errorf("%s returned %d, want %d", path, got, status)
			}
		}
		time.Sleep(2 * time.Second)
		want(closed, "/", "")

		occupant, err := cfg.Network.Listen(nodeListen)
		check(t, err)
		_, err = op.CreateJoinToken(t.Context(), client.NewJoinToken{})
		if refused, ok := errors.AsType[*client.Error](err); !ok || !strings.Contains(fmt.Sprint(refused.Errors), "GUARDYN_NODE_LISTEN") {
			t.Errorf("with the port in use: %v", err)
		}
		check(t, occupant.Close())

		token, id := joinToken(t, op, client.NewJoinToken{})
		want(http.StatusUnauthorized, "/v1/node/self", token.Secret)
		for _, path := range []string{"/console/", "/metrics", "/openapi.json", "/readyz", "/v1/nodes", "/v1/whoami"} {
			want(http.StatusNotFound, path, "")
		}
		check(t, op.RevokeJoinToken(t.Context(), id))
		time.Sleep(2 * time.Second)
		want(closed, "/", "")

		// A node keeps its connection across a restart, even with the next signing key.
		token, _ = joinToken(t, op, client.NewJoinToken{})
		joined, err := nodejoin.Join(network.NewContext(t.Context(), cfg.Network), nodeListen, token, "edge")
		check(t, err)
		check(t, c.Close(context.Background()))
		time.Sleep(48 * time.Hour)
		cfg.SigningKey = next
		startControl(t, cfg)
		time.Sleep(2 * time.Second)
		want(http.StatusOK, "/v1/node/self", joined.NodeToken)
		want(http.StatusNotFound, "/v1/node/../../metrics", joined.NodeToken)
	})
}

func TestControlPlanesShareAJoinToken(t *testing.T) {
	t.Parallel()
	cfg := controlConfig(t)
	cfg.Migrate = true
	if suite.Integration {
		cfg.DatabaseURL = testpg.URL(t)
	}
	addresses := []string{testport.Addr(t), testport.Addr(t)}
	cfg.NodeListen = addresses[0]
	op := operator(t, startControl(t, cfg))
	cfg.NodeListen = addresses[1]
	startControl(t, cfg)
	token, _ := joinToken(t, op, client.NewJoinToken{Uses: 3})
	testwait.Eventually(t, "the other node listener", func() error {
		_, err := nodejoin.Send(t.Context(), addresses[1], nodejoin.Request{Secret: token.Secret, DryRun: true}, token.Signer)
		return err
	})
	var joins sync.WaitGroup
	for i := range 10 {
		joins.Go(func() {
			if _, err := nodejoin.Join(t.Context(), addresses[i%2], token, fmt.Sprint("edge-", i)); err != nil {
				wantRefusal(t, err, nodejoin.CodeUsed)
			}
		})
	}
	joins.Wait()
	wantMembers(t, op, 3)
}
