package api_test

import (
	"testing"
	"testing/synctest"
)

// On bad_query, the CLI of 0.9.0 would publish the whole zone in place of the site's edits.
func TestPlanForASiteIsRefusedWithoutBadQuery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPlane(t, inMemory)
		for _, route := range []string{"GET /v1/config/plan", "POST /v1/config/impact"} {
			p.expect("operator", route+"?zones=example.com&site=www.example.com", 422, "client_outdated", "--now", "!bad_query")
		}
		p.expect("operator", "GET /v1/zones?site=www.example.com", 400, "unknown_parameter")
	})
}
