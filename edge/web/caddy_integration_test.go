//go:build integration

package web

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/password"
)

func TestIntegrationPasswordHashOfCaddy(t *testing.T) {
	cache, err := os.UserCacheDir()
	noError(t, err)
	hash, err := exec.Command(filepath.Join(cache, "guardyn/bin/caddy"), "hash-password", "--plaintext", "ann's password").Output()
	if err != nil {
		t.Fatalf("%v; run tools/scripts/need.sh caddy", err)
	}
	hashes, err := password.ParseHtpasswd("ann:" + string(hash))
	noError(t, err)
	o, n := startOrigin(t), startNode(t)
	n.publish(site(o.address(), options(func(b *zone.LoadBalancer) { b.Auth = &zone.Auth{Users: hashes} })))
	wantSummaries(t, n, map[string]string{"GET /": "200 origin"}, signedIn("ann"))
	wantSummaries(t, n, map[string]string{"GET /": "401"}, basic("ann", "wrong"))
}
