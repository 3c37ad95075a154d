//go:build integration

package e2e_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/seal"
)

const allServed = "Everything you have saved is live."

func (f *fleet) wantOutput(got string, want ...string) {
	f.t.Helper()
	for _, w := range want {
		if !strings.Contains(got, w) {
			f.t.Errorf("output lacks %q:\n%s", w, got)
		}
	}
}

// awaitOutput runs a command until it prints want, and returns that output.
func (f *fleet) awaitOutput(want string, args ...string) (out string) {
	f.t.Helper()
	f.await("output "+want, func() error {
		if out = f.gdnBoth(args...); !strings.Contains(out, want) {
			return fmt.Errorf("got:\n%s", out)
		}
		return nil
	})
	return out
}

// publishTXT adds a TXT record to example.com and checks that every node serves it.
func (f *fleet) publishTXT(name string, flags ...string) {
	f.t.Helper()
	f.gdn("record", "add", "example.com", name, "TXT", name)
	f.gdn(append([]string{"apply", "--wait", "--accept-disruption"}, flags...)...)
	f.wantTXT(name, true)
}

func (f *fleet) wantTXT(name string, served bool) {
	f.t.Helper()
	for _, n := range f.nodes {
		f.await(fmt.Sprintf("%s serves %s: %v", n.name, name, served), func() error {
			r, err := dns.Exchange(new(dns.Msg).SetQuestion(name+".example.com.", dns.TypeTXT), n.dns)
			if err == nil && (r.Rcode == dns.RcodeServerFailure || (len(r.Answer) == 1) != served) {
				return fmt.Errorf("got:\n%s", r)
			}
			return err
		})
	}
}

func (f *fleet) restartNodes() {
	for _, n := range f.nodes {
		n.Kill()
		n.start()
	}
}

// A control plane that starts on a copied file, before any node reaches it, cannot know of the loss.
func TestIntegrationGenerationSignedTwiceIsDetected(t *testing.T) {
	t.Parallel()
	f := newFleet(t, "", 1)
	f.gdn("zone", "create", "example.com")
	f.publishTXT("first")
	backup := filepath.Join(f.dir, "backup")
	f.run([]string{"GUARDYN_DATABASE_URL=" + f.database}, "backup", backup)
	f.publishTXT("lost")

	restored := *f
	restored.apiAddr, restored.database = freeAddr(t), "sqlite:"+backup
	restored.startControl()
	restored.gdn("record", "add", "example.com", "after", "TXT", "after")
	f.wantOutput(restored.gdn("apply"), "applied v2")
	restored.control.Kill()
	f.control.Kill()
	f.database = restored.database
	f.startControl()

	f.awaitOutput("equivocation", "node", "list")
	f.wantOutput(f.gdn("status"), "the database has lost published changes")
	f.wantOutput(f.refused("apply", "--reseal"), "gdn recover --bump-epoch")
	f.gdn("recover", "--bump-epoch")
	f.wantOutput(f.gdn("status"), "fix: review the plan, and publish it\n    gdn apply")
	f.wantOutput(f.gdn("plan"), "- TXT    lost.example.com")
	f.gdn("apply", "--accept-disruption")
	f.wantTXT("after", true)
	f.awaitOutput(allServed, "status")
}

func TestIntegrationNewSigningKeyIsPublished(t *testing.T) {
	t.Parallel()
	f := newFleet(t, "", 1)
	f.gdn("zone", "create", "example.com")
	f.publishTXT("live")
	rotate := func(publish func()) {
		next, err := seal.GenerateSigningKey()
		if err != nil {
			t.Fatal(err)
		}
		before := f.key
		f.key, f.trusted = next, before.Public().String()+","+next.Public().String()
		f.control.Kill()
		f.startControl()
		f.restartNodes()
		f.wantOutput(f.gdnBoth("plan", "--hold-broken"), fmt.Sprintf("~ signing key  %s → %s", before.ID(), next.ID()))
		publish()
		f.trusted = ""
		f.restartNodes()
		f.wantTXT("live", true)
	}
	rotate(func() { f.wantOutput(f.gdn("apply", "--wait"), "applied v2") })
	f.wantOutput(f.gdn("apply"), "No changes.")

	f.gdn("record", "add", "example.com", "pending", "TXT", "pending")
	f.gdn("balancer", "set", "example.com", "www", f.file("broken.yaml", "pools: [missing]\n"))
	rotate(func() { f.wantOutput(f.gdn("keys", "reseal", "--wait"), "v3 is live") })
	f.wantTXT("pending", false)
	f.wantOutput(f.gdn("status"), "held         example.com")
	f.unrefused()
}
