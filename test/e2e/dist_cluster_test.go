//go:build dist && linux

package e2e_test

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/test/support/testcert"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// apiServer is a Kubernetes API server without nodes or controllers.
type apiServer struct {
	t               *testing.T
	url, kubeconfig string
	client          *http.Client
}

const clusterToken = "admin-token"

func startAPIServer(t *testing.T) *apiServer {
	dir := t.TempDir()
	etcd, peer, address := "http://"+freeAddr(t), "http://"+freeAddr(t), freeAddr(t)
	startBinary(t, containerTool(t, "etcd"), "etcd", nil, "--data-dir", filepath.Join(dir, "etcd"), "--listen-client-urls", etcd, "--advertise-client-urls", etcd,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", "default="+peer)
	pair := testcert.SelfSigned("127.0.0.1")
	cert, key := pair.Write(dir, "server")
	tokens := filepath.Join(dir, "tokens")
	writeText(t, tokens, clusterToken+",admin,admin,system:masters\n")
	host, port, _ := net.SplitHostPort(address)
	startBinary(t, containerTool(t, "kube-apiserver"), "kube-apiserver", nil, "--etcd-servers", etcd, "--bind-address", host, "--secure-port", port,
		"--advertise-address", "192.0.2.1", "--endpoint-reconciler-type", "none", "--service-cluster-ip-range", "10.96.0.0/24",
		"--tls-cert-file", cert, "--tls-private-key-file", key, "--token-auth-file", tokens, "--disable-admission-plugins", "ServiceAccount",
		"--service-account-issuer", "https://"+address, "--service-account-key-file", cert, "--service-account-signing-key-file", key)
	s := &apiServer{
		t: t, url: "https://" + address, kubeconfig: filepath.Join(dir, "kubeconfig"),
		client: &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pair.Pool()}}},
	}
	writeText(t, s.kubeconfig, fmt.Sprintf(`apiVersion: v1
kind: Config
current-context: test
clusters: [{name: test, cluster: {server: %q, certificate-authority: %q}}]
users: [{name: test, user: {token: %s}}]
contexts: [{name: test, context: {cluster: test, user: test}}]
`, s.url, cert, clusterToken))
	testwait.Eventually(t, "the API server", func() error {
		_, err := s.try(http.MethodGet, "/readyz", nil)
		return err
	})
	return s
}

func writeText(t *testing.T, path, text string) {
	(&fleet{t: t, dir: filepath.Dir(path)}).file(filepath.Base(path), text)
}

// try sends a request. A warning, such as one from Pod Security, is an error.
func (s *apiServer) try(method, path string, body any) ([]byte, error) {
	text, _ := json.Marshal(body)
	return s.exchange(method, path, "application/json", text)
}

// apply creates or updates the object that a rendered manifest describes.
func (s *apiServer) apply(manifest string) {
	s.t.Helper()
	field := func(name string) string {
		return regexp.MustCompile(`(?m)^` + name + `: (\S+)`).FindStringSubmatch(manifest)[1]
	}
	group := "/apis/" + field("apiVersion")
	if field("apiVersion") == "v1" {
		group = "/api/v1"
	}
	path := fmt.Sprintf("%s/namespaces/guardyn/%ss/%s?fieldManager=test", group, strings.ToLower(field("kind")), field("  name"))
	if _, err := s.exchange(http.MethodPatch, path, "application/apply-patch+yaml", []byte(manifest)); err != nil {
		s.t.Fatal(err)
	}
}

func (s *apiServer) exchange(method, path, contentType string, text []byte) ([]byte, error) {
	req, err := http.NewRequestWithContext(s.t.Context(), method, s.url+path, bytes.NewReader(text))
	if err != nil {
		return nil, err
	}
	req.Header = http.Header{"Authorization": {"Bearer " + clusterToken}, "Content-Type": {contentType}}
	resp, err := s.client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	text, err = io.ReadAll(resp.Body)
	if warning := resp.Header.Get("Warning"); err == nil && (resp.StatusCode >= 300 || warning != "") {
		err = fmt.Errorf("%s %s: %s %s\n%s", method, path, resp.Status, warning, text)
	}
	return text, err
}

func (s *apiServer) send(method, path string, body any) []byte {
	s.t.Helper()
	text, err := s.try(method, path, body)
	if err != nil {
		s.t.Fatal(err)
	}
	return text
}
