package fleettest_test

import (
	"net/http"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

// This file has the rows for the saved edits of colleagues. Each function takes who has saved them.

type draftAuthor func(v *verdictFleet) fleet

func theCaller(v *verdictFleet) fleet    { return v.fleet }
func anotherUser(v *verdictFleet) fleet  { return v.colleague("ann", "editor") }
func anotherToken(v *verdictFleet) fleet { return v.ownToken() }

// applyBy publishes a saved site with a new token, which has the actions. Without an author, it is that token's.
func applyBy(author draftAuthor, actions ...string) func(*verdictFleet) verdictEdit {
	return func(v *verdictFleet) verdictEdit {
		publisher := v.ownToken(actions...)
		editor := publisher
		if author != nil {
			editor = author(v)
		}
		editor.succeeds("site add hr.example.com --no-tls --origin " + v.Origin("salaries"))
		v.fleet = publisher
		return verdictEdit{
			command: "apply --safe --zone example.com",
			send: func(accept []string) error {
				_, err := publisher.client().Apply(v.t.Context(), client.ApplyRequest{Safe: true, Accept: &accept})
				return err
			},
			url: hrURL, before: http.StatusNotFound, after: http.StatusOK,
		}
	}
}

func discardOf(author draftAuthor) func(*verdictFleet) verdictEdit {
	return func(v *verdictFleet) verdictEdit {
		author(v).succeeds("record add example.com idea TXT 1")
		return verdictEdit{
			command: "discard example.com",
			send: func(accept []string) error {
				_, err := v.API.Discard(v.t.Context(), rig.Zone, client.DiscardRequest{Accept: &accept})
				return err
			},
			check: func(isDone bool) { v.matches("record list example.com", unless(isDone, "idea")) },
		}
	}
}

func deletionOf(author draftAuthor) func(*verdictFleet) verdictEdit {
	return func(v *verdictFleet) verdictEdit {
		editor := author(v)
		editor.succeeds("zone create new.example")
		editor.succeeds("record add new.example idea TXT 1")
		return verdictEdit{
			command: "zone rm new.example", lacksJSON: true,
			send:  func(accept []string) error { return v.API.DeleteZoneAccepting(v.t.Context(), "new.example", accept) },
			check: func(isDone bool) { v.matches("zone list", unless(isDone, "new.example")) },
		}
	}
}

// fileOver saves a rules file in place of a block that is only saved.
func fileOver(author draftAuthor) func(*verdictFleet) verdictEdit {
	return func(v *verdictFleet) verdictEdit {
		author(v).succeeds(ruleFile{blockOffice}.command(v.fleet))
		return verdictEdit{
			command: ruleFile{blockSecrets}.command(v.fleet),
			check:   func(isDone bool) { v.matches("rules show example.com custom", unless(isDone, "hr.example.com")) },
		}
	}
}

var _ = verdictRows(
	verdictRow{name: "pipeline applies a colleague's site", effect: "colleague_edits", setUp: applyBy(anotherUser, "edit", "publish")},
	verdictRow{name: "pipeline applies its owner's site", effect: "colleague_edits", setUp: applyBy(theCaller, "edit", "publish")},
	verdictRow{name: "pipeline applies its own site", setUp: applyBy(nil, "edit", "publish")},
	verdictRow{name: "publishing token applies a colleague's site", setUp: applyBy(anotherUser, "publish")},
	verdictRow{name: "operator applies a colleague's site", setUp: applyBy(anotherUser)},

	verdictRow{name: "discard of a colleague's draft", effect: "draft_lost", setUp: discardOf(anotherUser)},
	verdictRow{name: "discard of another token's draft", effect: "draft_lost", setUp: discardOf(anotherToken)},
	verdictRow{name: "discard of one's own draft", setUp: discardOf(theCaller)},
	verdictRow{name: "deletion of a colleague's new zone", effect: "draft_lost", setUp: deletionOf(anotherUser)},
	verdictRow{name: "deletion of one's own new zone", setUp: deletionOf(theCaller)},
	verdictRow{name: "file lacks a colleague's saved block", effect: "rule_removed", setUp: fileOver(anotherUser)},
	verdictRow{name: "file lacks one's own saved block", setUp: fileOver(theCaller)},
)
