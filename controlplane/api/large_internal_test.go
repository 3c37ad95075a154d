package api

import (
	"fmt"
	"testing"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

func TestOneWorkspaceCannotHoldEveryUpload(t *testing.T) {
	var l largeBodies
	for i := range maxLargeBodies {
		l.enter(model.Principal{UserID: fmt.Sprint(i), Workspace: "a"})
	}
	if !l.enter(model.Principal{UserID: "other", Workspace: "b"}) {
		t.Error("another workspace is refused")
	}
}
