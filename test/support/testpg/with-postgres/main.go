// Command with-postgres starts a private PostgreSQL cluster and runs a command with
// GUARDYN_TEST_POSTGRES_URL set. It exits with the command's exit code.
package main

import (
	"context"
	"time"

	"github.com/guardyn-edge/guardyn/test/support/testpg"
	"github.com/guardyn-edge/guardyn/test/support/withserver"
)

func main() {
	withserver.Main(withserver.Server{
		Name: "with-postgres", Env: testpg.EnvURL, Timeout: 2 * time.Minute,
		Start: func(ctx context.Context) (string, func() error, error) {
			cluster, err := testpg.Start(ctx, testpg.Options{})
			if err != nil {
				return "", nil, err
			}
			return cluster.URL("postgres"), cluster.Stop, nil
		},
	})
}
