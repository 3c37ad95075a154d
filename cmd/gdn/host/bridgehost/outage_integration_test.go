//go:build integration

package bridgehost_test

import (
	"cmp"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/bridgehost"
	"github.com/guardyn-edge/guardyn/test/support/testdynamo"
	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
	"github.com/guardyn-edge/guardyn/test/support/testpg"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

func TestIntegrationBridgeStartsWithoutPostgres(t *testing.T) {
	t.Parallel()
	u, err := url.Parse(testpg.URL(t))
	if err != nil {
		t.Fatal(err)
	}
	q := u.Query()
	link := testmosquitto.NewProxy(t, cmp.Or(u.Host, q.Get("host")+"/.s.PGSQL."+cmp.Or(q.Get("port"), "5432")))
	q.Del("host")
	q.Del("port")
	u.Host, u.RawQuery = link.Addr, q.Encode()
	testStartDuringOutage(t, link, u.String())
}

func TestIntegrationBridgeStartsWithoutDynamoDB(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "test")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "test")
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	endpoint := os.Getenv(testdynamo.EnvURL)
	if endpoint == "" {
		server, err := testdynamo.Start(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = server.Stop() })
		endpoint = server.URL()
	}
	link := testmosquitto.NewProxy(t, strings.TrimPrefix(endpoint, "http://"))
	testStartDuringOutage(t, link, "dynamodb:"+testdynamo.Name()+"?region=local&endpoint=http://"+link.Addr)
}

// testStartDuringOutage restarts a member while its source and rollout store are unreachable.
func testStartDuringOutage(t *testing.T, link *testmosquitto.Proxy, database string) {
	if err := bridgehost.MigrateBridge(t.Context(), database, database); err != nil {
		t.Fatal(err)
	}
	text := func(session string) []byte {
		return []byte(strings.Replace(string(bridgeDocument("", session)), "a, b, c", "a", 1))
	}
	cfg := bridgehost.BridgeConfig{
		Member: "a", Name: "ours", Cohort: "ours", Source: database, RolloutStore: database, StateDir: t.TempDir(), Initial: text("s"),
		Timing: barrier.Timing{Poll: 100 * time.Millisecond}, Lease: time.Second, Poll: 50 * time.Millisecond,
	}
	t.Run("first start", func(t *testing.T) { startBridge(t, cfg).runs(t, 1) })

	mistyped := cfg
	mistyped.RolloutStore = "dynamodb:"
	if _, err := bridgehost.StartBridge(t.Context(), mistyped); err == nil {
		t.Fatal("started with an invalid URL")
	}

	link.Refuse(true)
	m := startBridge(t, cfg)
	m.runs(t, 1)
	if s, err := m.client.Status(t.Context()); err != nil || len(s.Degraded) == 0 {
		t.Errorf("during the outage: %+v, %v", s, err)
	}
	link.Refuse(false)
	testwait.Until(t, "the member has rejoined", func() bool {
		s, err := m.client.Status(t.Context())
		return err == nil && len(s.Degraded) == 0 && s.Rollout.Applied && s.Rollout.Waiting == "nothing to do"
	})
	if _, err := m.client.Put(t.Context(), text("x"), "*", false); err != nil {
		t.Fatal(err)
	}
	m.runs(t, 2)
}
