//go:build integration

package compat

import (
	"net/http"
	"testing"

	"github.com/guardyn-edge/guardyn/test/support/testdynamo"
	"github.com/guardyn-edge/guardyn/test/support/testpg"
)

// loadPostgres recreates the fixture's database without using gdn.
func loadPostgres(g gdn) string {
	url := testpg.URL(g.t)
	_, err := tool(g.dir, "psql", "-X", "-1", "-v", "ON_ERROR_STOP=1", "-f", "dump.sql", url)
	check(g.t, err)
	return url
}

// loadInPlace loads a control plane's database as if it had never left its server. Since the fifth
// release, a database knows its server, and counts as restored on any other.
func loadInPlace(g gdn, r release) string {
	url := loadPostgres(g)
	if r.atLeast(fifthRelease) {
		_, err := tool(g.dir, "psql", "-X", "-c", "UPDATE edge.database_copy SET identity = ''", url)
		check(g.t, err)
	}
	return url
}

// earlyReleases have an older database schema, and lack DNSSEC.
var earlyReleases = []release{firstRelease, secondRelease}

func TestIntegrationEarlySQLiteBackups(t *testing.T) {
	each(t, earlyReleases, checkSQLiteBackup)
}

func TestIntegrationReleasedPostgres(t *testing.T) {
	each(t, releases, func(t *testing.T, r release) {
		g := r.unpack(t, "fleet-postgres")
		checkFleet(g, r, loadInPlace(g, r), inPlace)
	})
}

func TestIntegrationReleasedPostgresBackup(t *testing.T) {
	each(t, releases, func(t *testing.T, r release) {
		g, url := r.unpack(t, "fleet-postgres"), testpg.URL(t)
		g.with("GUARDYN_DATABASE_URL=" + url).run("restore backup")
		checkFleet(g, r, url, fromBackup)
	})
}

func renewPostgresChanges(g gdn, url string) {
	_, err := tool(g.dir, "psql", "-X", "-c", "UPDATE edge.change SET created_at = now() WHERE state = 'queued'", url)
	check(g.t, err)
}

func TestIntegrationReleasedQueuePostgres(t *testing.T) {
	each(t, since(thirdRelease), func(t *testing.T, r release) {
		g := r.unpack(t, "queue-postgres")
		url := loadInPlace(g, r)
		renewPostgresChanges(g, url)
		checkQueue(g, r, url, inPlace)
	})
}

func TestIntegrationReleasedQueuePostgresBackup(t *testing.T) {
	each(t, since(thirdRelease), func(t *testing.T, r release) {
		g, url := r.unpack(t, "queue-postgres"), testpg.URL(t)
		g.with("GUARDYN_DATABASE_URL=" + url).run("restore backup")
		renewPostgresChanges(g, url)
		checkQueue(g, r, url, fromBackup)
	})
}

func TestIntegrationReleasedActivityPostgres(t *testing.T) {
	each(t, since(fifthRelease), func(t *testing.T, r release) {
		g := r.unpack(t, "activity-postgres")
		checkActivity(g, r, loadInPlace(g, r))
	})
}

func TestIntegrationReleasedActivityPostgresBackup(t *testing.T) {
	each(t, since(fifthRelease), func(t *testing.T, r release) {
		g, url := r.unpack(t, "activity-postgres"), testpg.URL(t)
		g.with("GUARDYN_DATABASE_URL=" + url).run("restore backup")
		checkActivity(g, r, url)
	})
}

func TestIntegrationReleasedStagesPostgres(t *testing.T) {
	each(t, since(thirdRelease), func(t *testing.T, r release) {
		g := r.unpack(t, "stages-postgres")
		checkStages(g, loadPostgres(g))
	})
}

func TestIntegrationReleasedBridgePostgres(t *testing.T) {
	each(t, releases, func(t *testing.T, r release) {
		g := r.unpack(t, "bridge-postgres")
		url := loadPostgres(g)
		checkBridge(g, url, url)
	})
}

func TestIntegrationReleasedBridgeDynamoDB(t *testing.T) {
	each(t, releases, func(t *testing.T, r release) {
		g, table := r.unpack(t, "bridge-dynamodb"), testdynamo.Name()
		schema := decode[struct{ Table object }](t, readFile(t, g.dir, "table.json")).Table
		dynamo(t, "CreateTable", object{
			"TableName": table, "BillingMode": "PAY_PER_REQUEST",
			"KeySchema": schema["KeySchema"], "AttributeDefinitions": schema["AttributeDefinitions"],
		})
		for _, item := range decode[struct{ Items []any }](t, readFile(t, g.dir, "items.json")).Items {
			dynamo(t, "PutItem", object{"TableName": table, "Item": item})
		}
		checkBridge(g, dynamoURL(t, table), dynamoURL(t, table))
	})
}

func dynamoURL(t testing.TB, table string) string {
	return "dynamodb:" + table + "?region=us-east-1&endpoint=" + testdynamo.URL(t)
}

// dynamo calls DynamoDB Local without the SDK, so that items stay in their JSON wire format.
func dynamo(t testing.TB, operation string, input object) string {
	out, err := request("POST", testdynamo.URL(t), encode(t, input), http.Header{
		"Content-Type": {"application/x-amz-json-1.0"},
		"X-Amz-Target": {"DynamoDB_20120810." + operation},
		"Authorization": {"AWS4-HMAC-SHA256 Credential=test/20260101/us-east-1/dynamodb/aws4_request, " +
			"SignedHeaders=host, Signature=0"},
	})
	check(t, err)
	return out
}
