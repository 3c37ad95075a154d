package fleettest_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"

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

const (
	addIdea = "record add example.com idea TXT 1"
	// cacheWiki is a draft that no zone file can hold.
	cacheWiki = "site set wiki.example.com --cache"
)

// liveDeletionOf deletes the live zone after the author has run some commands.
func liveDeletionOf(author draftAuthor, commands ...string) func(*verdictFleet) verdictEdit {
	return func(v *verdictFleet) verdictEdit {
		author(v).succeedsAll(commands)
		return verdictEdit{
			command: "zone rm example.com", lacksJSON: true,
			send:  func(accept []string) error { return v.API.DeleteZoneAccepting(v.t.Context(), rig.Zone, accept) },
			check: func(isDone bool) { v.matches("zone list", unless(isDone, "example.com")) },
		}
	}
}

// restoreOver has the author save some edits, and then restores version 1. The record "later" is published
// first, so that the restore always has something to change.
func restoreOver(author draftAuthor, commands ...string) func(*verdictFleet) verdictEdit {
	return func(v *verdictFleet) verdictEdit {
		v.succeeds("record add example.com later TXT 1 --now")
		author(v).succeedsAll(commands)
		return verdictEdit{
			command: "zone restore example.com --version 1",
			send: func(accept []string) error {
				_, err := v.API.RestoreZone(v.t.Context(), rig.Zone, client.RestoreRequest{Version: 1, Accept: &accept})
				return err
			},
			check: func(isDone bool) {
				v.matches("zone restore example.com --version 1 --dry-run", unless(!isDone, "No edits"))
			},
		}
	}
}

// importOver replaces the records after the author has run some commands. The file has the live records, the
// record "imported" and some more lines. Consent to a mass removal must not cover a colleague's draft.
func importOver(author draftAuthor, more string, commands ...string) func(*verdictFleet) verdictEdit {
	return func(v *verdictFleet) verdictEdit {
		live, _ := v.gdn(exitGood, "zone", "export", rig.Zone)
		text := live + "imported 300 TXT 1\n" + more + "\n"
		file := filepath.Join(v.t.TempDir(), "full.zone")
		v.Must(nil, os.WriteFile(file, []byte(text), 0o600))
		author(v).succeedsAll(commands)
		return verdictEdit{
			command: "zone import example.com " + file + " --replace --yes-delete",
			send: func(accept []string) error {
				options := client.ImportOptions{Replace: true, YesDelete: true, Accept: &accept}
				_, err := v.API.Import(v.t.Context(), rig.Zone, strings.NewReader(text), options)
				return err
			},
			check: func(isDone bool) { v.matches("record list example.com", unless(!isDone, "imported")) },
		}
	}
}

func (f fleet) succeedsAll(commands []string) {
	f.t.Helper()
	for _, command := range commands {
		f.succeeds(command)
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

	verdictRow{name: "deletion over a colleague's draft", effect: "draft_lost", setUp: liveDeletionOf(anotherUser, addIdea)},
	verdictRow{name: "deletion over one's own draft", setUp: liveDeletionOf(theCaller, addIdea)},
	verdictRow{name: "deletion over a colleague's published edit", setUp: liveDeletionOf(anotherToken, addIdea+" --now")},
	verdictRow{name: "deletion over a withdrawn draft", setUp: liveDeletionOf(anotherUser, addIdea, "record rm example.com idea TXT")},

	verdictRow{name: "restore over a colleague's draft", effect: "draft_lost", setUp: restoreOver(anotherUser, addIdea)},
	verdictRow{name: "restore over a colleague's option", effect: "draft_lost", setUp: restoreOver(anotherUser, cacheWiki)},
	verdictRow{name: "restore over a colleague's deletion", effect: "draft_lost", setUp: restoreOver(anotherUser, "zone rm example.com")},
	verdictRow{name: "restore over one's own draft", setUp: restoreOver(theCaller, addIdea)},
	verdictRow{name: "restore over a colleague's published edit", setUp: restoreOver(anotherToken, addIdea, "apply --wait")},
	verdictRow{name: "restore agrees with a colleague's draft", setUp: restoreOver(anotherUser, "record rm example.com later TXT")},
	verdictRow{
		name:  "restore over a withdrawn draft",
		setUp: restoreOver(anotherUser, "record set example.com later TXT 2", "record set example.com later TXT 1"),
	},

	verdictRow{name: "import over a colleague's draft", effect: "draft_lost", setUp: importOver(anotherUser, "", addIdea)},
	verdictRow{name: "import over a colleague's removal", effect: "draft_lost", setUp: importOver(anotherUser, "", "record rm example.com v TXT")},
	verdictRow{name: "import over a colleague's TTL", effect: "draft_lost", setUp: importOver(anotherUser, "idea 300 TXT 1", addIdea+" --ttl 60")},
	verdictRow{name: "import over one's own draft", setUp: importOver(theCaller, "", addIdea)},
	verdictRow{name: "import over a colleague's published edit", setUp: importOver(anotherToken, "", addIdea+" --now")},
	verdictRow{name: "import adds to a colleague's draft", setUp: importOver(anotherUser, "idea 300 TXT 1\nidea 300 TXT 2", addIdea)},
	verdictRow{name: "import beside a colleague's option", setUp: importOver(anotherUser, "", cacheWiki)},
	verdictRow{
		name:  "import beside a colleague's setting",
		setUp: importOver(anotherUser, "", "settings set example.com compression=on"),
	},

	verdictRow{name: "file lacks a colleague's saved block", effect: "rule_removed", setUp: fileOver(anotherUser)},
	verdictRow{name: "file lacks one's own saved block", setUp: fileOver(theCaller)},
)
