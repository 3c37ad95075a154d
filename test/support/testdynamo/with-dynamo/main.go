// Command with-dynamo starts a private DynamoDB Local and runs a command with
// GUARDYN_TEST_DYNAMO_URL set. It exits with the command's exit code.
package main

import (
	"context"

	"github.com/guardyn-edge/guardyn/test/support/testdynamo"
	"github.com/guardyn-edge/guardyn/test/support/withserver"
)

func main() {
	withserver.Main(withserver.Server{
		Name: "with-dynamo", Env: testdynamo.EnvURL, Timeout: testdynamo.StartTimeout,
		Start: func(ctx context.Context) (string, func() error, error) {
			server, err := testdynamo.Start(ctx)
			if err != nil {
				return "", nil, err
			}
			return server.URL(), server.Stop, nil
		},
	})
}
