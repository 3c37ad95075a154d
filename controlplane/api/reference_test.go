package api_test

import (
	"bytes"
	"flag"
	"os"
	"testing"

	"github.com/guardyn-edge/guardyn/controlplane/api"
)

var rewrite = flag.Bool("rewrite", false, "regenerate the manual's page of routes")

func TestRouteReferenceIsCurrent(t *testing.T) {
	const path = "../../docs/reference/http-routes.md"
	p := newPlane(t)
	var want bytes.Buffer
	p.must(api.WriteRouteReference(&want, p.handler))
	if *rewrite {
		p.must(os.WriteFile(path, want.Bytes(), 0o644))
	}
	page, err := os.ReadFile(path)
	p.must(err)
	if !bytes.Equal(page, want.Bytes()) {
		t.Error("docs/reference/http-routes.md is out of date; run make docs")
	}
}
