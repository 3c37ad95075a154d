// Package testdynamo runs DynamoDB Local for tests.
package testdynamo

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"

	"github.com/guardyn-edge/guardyn/test/support/suite"
)

// EnvURL names the environment variable that holds the URL of a running DynamoDB Local. Tests then
// make their tables there instead of starting one.
const EnvURL = "GUARDYN_TEST_DYNAMO_URL"

// StartTimeout limits the time to download and start the server.
const StartTimeout = 4 * time.Minute

const region = "us-east-1" // DynamoDB Local accepts any region

// Main runs a package's tests with a shared server. Call it from TestMain:
//
//	func TestMain(m *testing.M) { testdynamo.Main(m) }
//
// The server starts on first use. If it cannot start, only the tests that need it fail.
func Main(m *testing.M) {
	defer func() {
		if shared.server != nil {
			if err := shared.server.Stop(); err != nil {
				fmt.Fprintln(os.Stderr, "stop DynamoDB Local:", err)
			}
		}
	}()
	m.Run() // sets the exit code when TestMain returns
}

// shared is this process's own server, which Main stops.
var shared struct {
	once   sync.Once
	server *Server
	err    error
}

// URL returns the shared server's endpoint. It fails the test, rather than skipping it, if no
// server is available. The package must use Main.
func URL(t testing.TB) string {
	t.Helper()
	if err := suite.Require("DynamoDB Local"); err != nil {
		t.Fatal(err)
	}
	if url := os.Getenv(EnvURL); url != "" {
		return url
	}
	shared.once.Do(func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), StartTimeout)
		defer cancel()
		shared.server, shared.err = Start(ctx)
	})
	if shared.err != nil {
		t.Fatal(shared.err)
	}
	return shared.server.URL()
}

// Client returns a client for the shared server with the given options applied.
func Client(t testing.TB, with ...func(*dynamodb.Options)) *dynamodb.Client {
	t.Helper()
	transport := &http.Transport{MaxIdleConnsPerHost: 64}
	t.Cleanup(transport.CloseIdleConnections)
	o := dynamodb.Options{
		Region:       region,
		BaseEndpoint: aws.String(URL(t)),
		Credentials:  credentials.NewStaticCredentialsProvider("test", "test", ""),
		HTTPClient:   &http.Client{Transport: transport},
	}
	return dynamodb.New(o, with...)
}

// Name returns a unique table name.
func Name() string { return "guardyn-test-" + rand.Text() }
