package fleettest_test

import (
	"net/http"
	"regexp"
	"strings"
	"testing"
)

func TestPHPListThatLosesARequestedNameNeedsConsent(t *testing.T) {
	for name, test := range map[string]struct {
		clients      int
		path, option string
	}{
		"popular file": {5, "/assets/a.css", "--php-static /data"},
		"rare file":    {1, "/assets/a.css", "--php-static /data"},
		"script":       {5, "/admin/edit.php", "--unset php-scripts"},
	} {
		t.Run(name, func(t *testing.T) {
			runPHPShop(t, func(s *phpShop) {
				s.write("/v1/admin/edit.php", "Welcome")
				s.add(s.php("/assets,/data --php-scripts /admin"))
				s.crowd(test.clients, "GET", phpHome+test.path)
				edit := setShop + "--now " + test.option
				accept := s.isRefused(edit, test.path)
				s.strangerGets(phpHome+test.path, http.StatusOK)
				s.succeeds(edit + accept)
				s.strangerGets(phpHome+test.path, http.StatusNotFound)
			})
		})
	}
}

func TestPHPListMayLoseAPageThatIsNoFile(t *testing.T) {
	runPHPShop(t, func(s *phpShop) {
		s.add(s.php("/assets,/data"))
		s.browse(1, "/assets/a.css", "/data/generated.css")
		s.succeeds(setShop + "--now --php-static /assets")
		s.strangerGets(phpHome+"/data/generated.css", http.StatusOK)
	})
}

func TestPHPAdviceAllowsBothSocketAndRoot(t *testing.T) {
	runPHPShop(t, func(s *phpShop) {
		s.add(s.php("/assets"))
		other := s.t.TempDir()
		add := "site add new.example.com --no-tls --now --php unix:" + other + "/run/php.sock --php-root " + other + "/app"
		stdout, stderr := s.gdn(exitError, strings.Fields(add)...)
		settings := regexp.MustCompile(`GUARDYN_ALLOWED_FILES=\S+`).FindAllString(stdout+stderr, -1)
		if len(settings) == 0 {
			s.t.Fatalf("no advice in:\n%s%s", stdout, stderr)
		}
		for _, setting := range settings {
			wantText(s.t, setting, s.root, other+"/run", other+"/app")
		}
	})
}

func TestPHPListEditIsNoMove(t *testing.T) {
	runPHPShop(t, func(s *phpShop) {
		s.add(s.php("/assets"))
		undoAfterWrites := func(option, want string) {
			s.browse(2, "/")
			s.succeeds(setShop + "--now " + option)
			s.crowd(5, "POST", phpHome+"/")
			s.browse(6, "/")
			s.matches("undo LAST", want)
		}
		undoAfterWrites("--php-static /assets,/data", "!after the move|new origin")
		undoAfterWrites("--php-root "+s.root+"/v2", "after the move")
	})
}

func TestPHPEntryWarnsOnceOfItsHtaccess(t *testing.T) {
	runPHPShop(t, func(s *phpShop) {
		s.write("/v1/data/.htaccess", "Require all denied")
		s.write("/v2/data/.htaccess", "Require all denied")
		s.add(s.php("/assets"))
		for _, entry := range []string{"/data/backup.zip", "/data"} {
			s.matchesWithConsent(setShop+"--now --php-static /assets,"+entry, "nodes ignore /data/.htaccess")
		}
		if out := s.succeeds(setShop + "--now --php-root " + s.root + "/v2"); strings.Contains(out, ".htaccess") {
			t.Errorf("a release repeats the warning:\n%s", out)
		}
	})
}

func TestPHPDoctorOffersAnEntryForADocument(t *testing.T) {
	runPHPShop(t, func(s *phpShop) {
		s.write("/v1/forms/a.ods", "sheet")
		s.add(s.php("/assets"))
		out, _ := s.gdn(exitGood, "doctor", phpHome+"/forms/a.ods", "--resolver", s.Nodes[0].DNSAddr())
		wantText(s.t, out, "--php-static does not list /forms/a.ods")
	})
}

func TestPHPStrayOutputGetsItsOwnAdvice(t *testing.T) {
	runPHPShop(t, func(s *phpShop) {
		s.write("/v1/index.php", overlongScript)
		s.add(s.php("/assets"))
		s.browse(15, "/")
		out, _ := s.gdn(exitGood, "status")
		wantText(s.t, out, "longer than its Content-Length", "remove the script's stray output")
	})
}
