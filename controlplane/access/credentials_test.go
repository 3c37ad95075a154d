package access

import (
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

func TestCredentialsForgetWhatMayBeOutOfDate(t *testing.T) {
	var c credentials
	hash := HashSecret(NewSecret())
	_, era, known := c.find(hash)
	if known {
		t.Fatal("known before it was remembered")
	}
	c.remember(hash, credential{principal: model.Principal{NodeID: "n"}}, era)
	if v, _, known := c.find(hash); !known || v.principal.NodeID != "n" {
		t.Fatal("not remembered")
	}
	c.Follow(0)
	if _, _, known := c.find(hash); !known {
		t.Error("forgotten although the directory is the same")
	}
	c.Follow(1)
	_, era, known = c.find(hash)
	if known {
		t.Error("remembered although the directory changed")
	}

	// Read from the store, then revoked and forgotten, and only then remembered: must not come back.
	c.Forget()
	c.remember(hash, credential{}, era)
	if _, _, known := c.find(hash); known {
		t.Error("remembered from before the change")
	}
}

func TestSecrets(t *testing.T) {
	a, b := NewSecret(), NewSecret()
	if a == b || len(a) != secretLen || !strings.HasPrefix(a, "gdn_") {
		t.Errorf("secrets %q and %q", a, b)
	}
	if HashSecret(a) == HashSecret(b) {
		t.Error("one hash for two secrets")
	}
}
