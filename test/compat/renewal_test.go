package compat

import (
	"strings"
	"testing"
)

func TestReleasedRenewalSurvivesARollback(t *testing.T) {
	each(t, since(seventhRelease), func(t *testing.T, r release) {
		g := r.unpack(t, "renewal")
		renewRows(g, sqliteURL)
		g = g.upgrade(sqliteURL)
		g.serve(sqliteURL)
		g.startNode("node")
		g.run("rollback 1 --accept-disruption")

		g.run("export example.com --version 4 -o live")
		live := readFile(t, g.dir, "live/example.com.yaml")
		if !strings.Contains(live, "first") {
			t.Errorf("the rollback has not restored the record:\n%s", live)
		}
		for line := range strings.FieldsSeq(readFile(t, g.dir, "cert.pem")) {
			if !strings.Contains(live, line) {
				t.Fatalf("the rollback has lost the renewed certificate:\n%s", live)
			}
		}
	})
}

func TestReleasedFileWithSeveralZones(t *testing.T) {
	each(t, since(seventhRelease), func(t *testing.T, r release) {
		g := r.unpack(t, "renewal")
		const empty = "sqlite:empty.db"
		g = g.with(g.bootstrap(empty)...).at(freeAddr(t))
		g.serve(empty)
		g.run("sync zones.yaml")
		for zone, want := range map[string]string{"example.com": "first", "example.org": "mail.example.net"} {
			if records := g.run("record list " + zone); !strings.Contains(records, want) {
				t.Errorf("%s lacks %s:\n%s", zone, want, records)
			}
		}
	})
}
