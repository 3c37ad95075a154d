package bridgehost_test

import (
	"testing"

	"github.com/guardyn-edge/guardyn/test/support/testpg"
)

func TestMain(m *testing.M) { testpg.Main(m) }
