package controlhost_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/test/support/memnet"
	"github.com/guardyn-edge/guardyn/test/support/testcert"
	"github.com/guardyn-edge/guardyn/test/support/testpg"
	"github.com/guardyn-edge/guardyn/test/support/testport"
)

func TestMain(m *testing.M) { testpg.Main(m) }

func signingKey(t *testing.T) seal.SigningKey {
	t.Helper()
	key, err := seal.GenerateSigningKey()
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func controlConfig(t *testing.T) controlhost.ControlConfig {
	t.Helper()
	return controlhost.ControlConfig{
		DatabaseURL: "sqlite:" + filepath.Join(t.TempDir(), "guardyn.db"), SigningKey: signingKey(t), Listen: "127.0.0.1:0",
	}
}

// inMemory is controlConfig for a test in virtual time.
func inMemory(t *testing.T) controlhost.ControlConfig {
	t.Helper()
	cfg := controlConfig(t)
	cfg.Network = memnet.New(64 << 10).Host("127.0.0.1")
	return cfg
}

// plane is a running control plane and a client on its network.
type plane struct {
	*controlhost.Control
	http *http.Client
}

func startControl(t *testing.T, cfg controlhost.ControlConfig) plane {
	t.Helper()
	c, err := controlhost.StartControl(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close(context.Background()) })
	return plane{c, &http.Client{Transport: network.Transport(cfg.Network)}}
}

// operator makes the first operator of a control plane.
func operator(t *testing.T, c plane) *client.Client {
	t.Helper()
	first, err := access.Bootstrap(t.Context(), c.Store(), time.Now(), "operator@example.com", "Acme")
	if err != nil {
		t.Fatal(err)
	}
	client, err := client.New("http://"+c.Addr(), first.Token.Secret, c.http)
	if err != nil {
		t.Fatal(err)
	}
	return client
}

func publish(t *testing.T, op *client.Client) *client.ApplyResult {
	t.Helper()
	if _, err := op.CreateZone(t.Context(), client.NewZone{Name: "example.com"}); err != nil {
		t.Fatal(err)
	}
	if _, err := op.AddRecord(t.Context(), "example.com", client.RecordEdit{Name: "www", Type: "A", Content: "192.0.2.1"}); err != nil {
		t.Fatal(err)
	}
	res, err := op.Apply(t.Context(), client.ApplyRequest{Message: "first"})
	if err != nil {
		t.Fatal(err)
	}
	return res
}

func (c plane) get(t *testing.T, path string) (int, string) {
	t.Helper()
	resp, err := c.http.Get("http://" + c.Addr() + path)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(body)
}

// A control plane that is closed answers waiting polls at once, loses nothing, and starts again on the same
// database with the same artefact.
func TestControlLife(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := inMemory(t)
		c := startControl(t, cfg)
		op := operator(t, c)
		res := publish(t, op)
		n, err := op.CreateNode(t.Context(), client.NewNode{Name: "edge"})
		if err != nil {
			t.Fatal(err)
		}
		if status, body := c.get(t, "/readyz"); status != 200 {
			t.Fatalf("readyz %d %s", status, body)
		}
		if _, body := c.get(t, "/metrics"); !strings.Contains(body, `guardyn_database_seconds_count{operation="publish"} 1`) || !strings.Contains(body, "go_goroutines") {
			t.Errorf("metrics lack the database or the process:\n%s", body)
		}
		node, err := api.NewNodeClient("http://"+c.Addr(), n.Secret, c.http)
		if err != nil {
			t.Fatal(err)
		}
		polled := make(chan error, 1)
		go func() {
			a, err := node.Poll(t.Context(), nodeproto.Poll{Have: res.Version, Generation: res.Generation, Epoch: 1, Wait: 55 * time.Second})
			if err == nil && a.Artefact != nil {
				err = errors.New("an artefact for a node that is current")
			}
			polled <- err
		}()
		synctest.Wait()
		if n := c.Plane().Stats().LongPolls; n != 1 || len(polled) > 0 {
			t.Fatalf("the poll did not wait: %d long polls", n)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		start := time.Now()
		if err := c.Close(ctx); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(start); took > 10*time.Second {
			t.Errorf("closing took %s", took)
		}
		if err := <-polled; err != nil {
			t.Errorf("the waiting poll: %v", err)
		}
		if err := c.Wait(); err != nil {
			t.Errorf("wait after close: %v", err)
		}
		if err := c.Close(ctx); err != nil {
			t.Errorf("closing twice: %v", err)
		}

		again := startControl(t, cfg)
		node, err = api.NewNodeClient("http://"+again.Addr(), n.Secret, c.http)
		if err != nil {
			t.Fatal(err)
		}
		a, err := node.Poll(t.Context(), nodeproto.Poll{})
		if err != nil || a.Artefact == nil || a.Artefact.ContentHash != res.ContentHash {
			t.Errorf("after the restart: %+v, %v", a, err)
		}
	})
}

// A process whose key does not open what is live says so, and serves on.
func TestControlWithAnotherKey(t *testing.T) {
	cfg := controlConfig(t)
	c := startControl(t, cfg)
	publish(t, operator(t, c))
	if err := c.Close(context.Background()); err != nil {
		t.Fatal(err)
	}
	old := cfg.SigningKey.Public()
	cfg.SigningKey = signingKey(t)
	c = startControl(t, cfg)
	if status, body := c.get(t, "/readyz"); status != 503 || !strings.Contains(body, "signing_key_mismatch") || !strings.Contains(body, "GUARDYN_CONFIG_SIGNING_KEY") {
		t.Errorf("readyz %d %s", status, body)
	}
	if status, _ := c.get(t, "/healthz"); status != 200 {
		t.Errorf("healthz %d", status)
	}
	if err := c.Close(context.Background()); err != nil {
		t.Fatal(err)
	}
	// During a rotation it is told of both.
	trusted, err := seal.Trust(old, cfg.SigningKey.Public())
	if err != nil {
		t.Fatal(err)
	}
	cfg.TrustedKeys = trusted
	c = startControl(t, cfg)
	if status, body := c.get(t, "/readyz"); status != 200 {
		t.Errorf("readyz in a rotation: %d %s", status, body)
	}
}

// Connections beyond the bound wait until one of the others ends.
func TestControlBoundsConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := inMemory(t)
		cfg.MaxConns = 2
		c := startControl(t, cfg)
		dial := func() net.Conn {
			t.Helper()
			conn, err := cfg.Network.DialContext(t.Context(), "tcp", c.Addr())
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { conn.Close() })
			if err := conn.SetDeadline(time.Now().Add(20 * time.Second)); err != nil {
				t.Fatal(err)
			}
			if _, err := io.WriteString(conn, "GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
				t.Fatal(err)
			}
			return conn
		}
		answered := func(conn net.Conn) error {
			_, err := http.ReadResponse(bufio.NewReader(conn), nil)
			return err
		}
		first, second := dial(), dial()
		for _, conn := range []net.Conn{first, second} {
			if err := answered(conn); err != nil {
				t.Fatal(err)
			}
		}
		third := dial()
		if err := third.SetReadDeadline(time.Now().Add(100 * time.Millisecond)); err != nil {
			t.Fatal(err)
		}
		var timeout net.Error
		if err := answered(third); !errors.As(err, &timeout) || !timeout.Timeout() {
			t.Fatalf("a third connection was served: %v", err)
		}
		first.Close()
		if err := third.SetReadDeadline(time.Now().Add(20 * time.Second)); err != nil {
			t.Fatal(err)
		}
		if err := answered(third); err != nil {
			t.Errorf("after one ended: %v", err)
		}
	})
}

func TestControlTLS(t *testing.T) {
	cfg := controlConfig(t)
	pair := testcert.SelfSigned("127.0.0.1")
	cfg.TLSCert, cfg.TLSKey = pair.Write(t.TempDir(), "control")
	c := startControl(t, cfg)
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pair.Pool()}, ForceAttemptHTTP2: true}
	defer transport.CloseIdleConnections()
	resp, err := (&http.Client{Transport: transport}).Get("https://" + c.Addr() + "/healthz")
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if resp.StatusCode != 200 || resp.ProtoMajor != 2 {
		t.Errorf("%s %s", resp.Proto, resp.Status)
	}
}

func TestControlRefusesToStart(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	for name, row := range map[string]struct {
		change func(*controlhost.ControlConfig)
		says   string
	}{
		"address in use":        {func(c *controlhost.ControlConfig) { c.Listen = taken.Addr().String() }, "in use"},
		"no such address":       {func(c *controlhost.ControlConfig) { c.Listen = "nowhere" }, "nowhere"},
		"half a certificate":    {func(c *controlhost.ControlConfig) { c.TLSCert = "cert.pem" }, "GUARDYN_TLS_KEY"},
		"API host with a port":  {func(c *controlhost.ControlConfig) { c.APIHost = "control.example.com:7080" }, "without a scheme or port"},
		"API host without ACME": {func(c *controlhost.ControlConfig) { c.APIHost = apiHost }, "GUARDYN_ACME_EMAIL"},
		"API host and files":    {func(c *controlhost.ControlConfig) { c.APIHost, c.TLSCert, c.TLSKey = apiHost, "a", "b" }, "clear one"},
		"certificate not there": {func(c *controlhost.ControlConfig) { c.TLSCert, c.TLSKey = "no.pem", "no.key" }, "no.pem"},
		"unknown database":      {func(c *controlhost.ControlConfig) { c.DatabaseURL = "mysql://x" }, "mysql"},
		"no directory":          {func(c *controlhost.ControlConfig) { c.DatabaseURL = "sqlite:/no/such/dir/x.db" }, "/no/such/dir"},
		"bound":                 {func(c *controlhost.ControlConfig) { c.MaxConns = -1 }, "-1"},
		"trace endpoint":        {func(c *controlhost.ControlConfig) { c.TraceEndpoint = "collector:4318" }, "endpoint for traces"},
		"no key":                {func(c *controlhost.ControlConfig) { c.SigningKey = seal.SigningKey{} }, "key"},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := controlConfig(t)
			row.change(&cfg)
			c, err := controlhost.StartControl(t.Context(), cfg)
			if err == nil {
				c.Close(context.Background())
				t.Fatal("started")
			}
			if !strings.Contains(err.Error(), row.says) {
				t.Errorf("%v: want a word of %q", err, row.says)
			}
		})
	}
}

func TestSeparateMetricsListener(t *testing.T) {
	address := testport.Addr(t)
	cfg := controlConfig(t)
	cfg.MetricsListen = address
	c := startControl(t, cfg)
	for target, want := range map[string]int{address + "/metrics": 200, address + "/v1/zones": 404, c.Addr() + "/metrics": 401} {
		resp, err := http.Get("http://" + target)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != want {
			t.Errorf("%s: status %d, want %d", target, resp.StatusCode, want)
		}
	}
}
