package console_test

import (
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
)

func TestResultSaysWhatTheTrialDidNotSee(t *testing.T) {
	withLiveSite(t, func(t *testing.T, s *site) {
		s.crowd(8, "POST", "/orders")
		elapse(time.Minute)
		visits := func() { s.crowd(8, "GET", "/") }
		result := s.outcome(s.get(wwwSite).publish("site", "origins", s.Origin("page")), visits)
		result.want(200, isLive, "Checked: ", "a trial with ", "Not yet requested: POST /orders", "Keep the old origin running", "!gdn ")
	})
}

func TestResultNamesAnAbsentNode(t *testing.T) {
	withLiveSite(t, func(t *testing.T, s *site) {
		s.AddNode(client.NewNode{Name: "spare"})
		elapse(5 * time.Second)
		s.Disconnect("spare")
		elapse(time.Minute)
		added := must(s.API.ChangeZone(t.Context(), "example.com", addText("a", "first"))).Change.ID
		elapse(15 * time.Second)
		s.get("/changes/"+added).want(200, "Some nodes lack this change", "spare is silent")
	})
}
