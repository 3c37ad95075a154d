package standalone

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/restart"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestStartWarnsAboutRevokedOperatorToken(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, dir := t.Context(), filepath.Join(t.TempDir(), "data")
	secrets, err := Prepare(ctx, dir, "ops@example.com")
	check(err)
	key, err := seal.ParseSigningKey(secrets.SigningKey)
	check(err)
	keys, err := seal.ParseTrustedKeys(key.Public().String())
	check(err)
	resolvers := []netip.AddrPort{netip.MustParseAddrPort("127.0.0.1:1")}
	for _, revoked := range []bool{false, true} {
		file, err := os.Create(filepath.Join(t.TempDir(), "log"))
		check(err)
		defer file.Close()
		log := slog.New(slog.NewTextHandler(file, nil))
		s, err := Start(ctx, Config{
			Dir:     dir,
			Control: controlhost.ControlConfig{Listen: "127.0.0.1:0", SigningKey: key, Logger: log},
			Edge:    edgehost.EdgeConfig{DNSAddr: "127.0.0.1:0", HTTPAddr: "127.0.0.1:0", AdminAddr: "127.0.0.1:0", PublicKeys: keys, Logger: log, AliasResolvers: resolvers},
		}, restart.Options{})
		check(err)
		if !revoked {
			operator, err := s.Control.Plane().Access().Auth.Authenticate(ctx, secrets.OperatorToken)
			check(err)
			if err := s.Control.Plane().Fleet().Nodes.DeleteNode(ctx, operator, NodeName); !errors.Is(err, model.ErrInUse) {
				t.Errorf("removing the server's own node: %v", err)
			}
			check(s.Control.Plane().Access().Tokens.RevokeToken(ctx, operator, operator.TokenID))
		}
		check(s.Close(context.Background()))
		text, err := os.ReadFile(file.Name())
		check(err)
		if strings.Contains(string(text), "gdn user recover") != revoked {
			t.Errorf("with revoked=%t, the log is:\n%s", revoked, text)
		}
	}
}

func TestOnlyTheFirstWorkspaceHasNoTenantCeilings(t *testing.T) {
	ctx, dir := t.Context(), filepath.Join(t.TempDir(), "data")
	if _, err := Prepare(ctx, dir, "ops@example.com"); err != nil {
		t.Fatal(err)
	}
	db, err := store.Open(ctx, "sqlite:"+filepath.Join(dir, "guardyn.db"))
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if w, err := db.WorkspaceByName(ctx, workspace); err != nil || w.Plan != "unlimited" {
		t.Errorf("got workspace %+v, %v", w, err)
	}
	plans, err := db.ListPlans(ctx)
	if err != nil || len(plans) != 2 || plans[0] != (zone.Plan{Name: "standard"}) {
		t.Fatalf("got plans %+v, %v; want the standard plan for further workspaces", plans, err)
	}
	owner, tenant := plans[1].Ceilings.Effective(), zone.Ceilings{}.Effective()
	if normal, err := plans[1].Ceilings.Normalize(); err != nil || normal != plans[1].Ceilings {
		t.Errorf("the ceilings are not in normal form: %v", err)
	}
	if owner.RequestBody != 1<<40 || owner.FunctionMemory != tenant.FunctionMemory || owner.FunctionTime != tenant.FunctionTime {
		t.Errorf("got ceilings %+v", owner)
	}
}
