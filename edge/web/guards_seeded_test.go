package web

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/internal/decision"
	"github.com/guardyn-edge/guardyn/edge/rules"
	"github.com/guardyn-edge/guardyn/zone"
)

// The tree of every generated site. Each file holds its own path in brackets.
var (
	seededDirectories = []string{"", "/a", "/a/a", "/a/b", "/a/b/a", "/b", "/b/a"}
	seededNames       = []string{"/index.html", "/page.html", "/k.txt"}
	contentMark       = regexp.MustCompile(`\[(/[^]]*)]`)
)

// seededSite generates a site, and models who may read its files without the code under test.
type seededSite struct {
	*rand.Rand
	zone.LoadBalancer
}

func (s *seededSite) pick(options ...string) string { return options[s.IntN(len(options))] }

func (s *seededSite) file() string { return s.pick(seededDirectories...) + s.pick(seededNames...) }

// protection returns the prefix whose authentication a path has or would inherit, and whether it is public.
func (s *seededSite) protection(name string) (owner string, public bool) {
	for name = path.Clean(name); name != "/"; name = path.Dir(name) {
		if s.Paths[name].Auth != nil {
			return name, public
		}
		public = public || s.Paths[name].Public
	}
	return "/", public || s.Auth == nil
}

// allows reports whether a stranger who requests visited may get file.
func (s *seededSite) allows(visited, file string) bool {
	lifted, visitable := s.protection(visited)
	owner, readable := s.protection(file)
	return visitable && (readable || owner == lifted)
}

func (s *seededSite) generate(dir string, auths ...*zone.Auth) {
	s.Paths = pathOptions{}
	if s.IntN(3) == 0 {
		s.Auth = auths[s.IntN(len(auths))]
	}
	for range 2 + s.IntN(4) {
		prefix := s.pick(s.pick(seededDirectories[1:]...), s.pick("/a", "/b", "/en", "/en/a"), s.file())
		if s.IntN(3) == 0 {
			s.Paths[prefix] = zone.PathOptions{Public: true}
		} else {
			s.Paths[prefix] = zone.PathOptions{Auth: auths[s.IntN(len(auths))]}
		}
	}
	s.Pools = []string{"main"}
	if s.IntN(4) == 0 {
		return
	}
	s.Files = &zone.Files{Directory: dir, Fallback: s.pick("", zone.FallbackOrigin, s.file(), s.file()), CleanURLs: s.IntN(2) == 0}
	s.SSI = s.IntN(2) == 0
	if s.Files.Fallback != zone.FallbackOrigin {
		s.Pools = nil
	}
	if s.IntN(3) == 0 {
		own := s.Paths["/b"]
		own.Files, own.Strip = &zone.Files{Directory: dir + "/b", Fallback: s.pick("", "/a/index.html")}, true
		s.Paths["/b"] = own
	}
}

func (s *seededSite) addRewrites(z *zone.Zone) {
	for _, r := range [][2]string{{"^/en/", "/"}, {"^/a/v1/", "/a/"}, {"^/b/v1/", "/"}, {"^.*/alias$", s.file()}, {"(.)/$", "$1"}} {
		if s.IntN(4) > 0 {
			rewrite(r[0], r[1])(z)
		}
	}
}

func (s *seededSite) visitedPath() string {
	return s.pick("", "", "/en", "/en", "/a/v1", "/b/v1") + s.pick(seededDirectories...) +
		s.pick("/", "/index.html", "/page.html", "/page", "/k.txt", "/alias", "/missing", "/parts.html")
}

// respell returns a target that some origin reads as name.
func (s *seededSite) respell(name string) string {
	var target strings.Builder
	for i, c := range name {
		switch {
		case c == '/' && i > 0 && s.IntN(4) == 0:
			target.WriteString(s.pick("//", "/./", "/x/../", "/x/%2e%2e/", "%2F", `\`, "%5c", ";v=1/"))
		case c != '/' && s.IntN(12) == 0:
			target.WriteString(s.pick(fmt.Sprintf("%%%x", c), strings.ToUpper(string(c))))
		default:
			target.WriteRune(c)
		}
	}
	return target.String()
}

// serveLeniently is an origin that understands every spelling, and lets anyone cache its responses.
func serveLeniently(w http.ResponseWriter, r *http.Request) {
	name := strings.NewReplacer(`\`, "/", ";v=1", "").Replace(strings.ToLower(r.URL.Path))
	w.Header().Set("Cache-Control", "public, max-age=600")
	io.WriteString(w, "["+path.Clean(name)+"]")
}

func TestStrangersGetNoProtectedContentFromGeneratedSites(t *testing.T) {
	dir := t.TempDir()
	for i, directory := range seededDirectories {
		for _, name := range seededNames {
			writeFiles(t, dir, map[string]string{directory + name: "[" + directory + name + "]"})
		}
		writeFiles(t, dir, map[string]string{directory + "/parts.html": include(seededInclude(i))})
	}
	o, service := startOrigin(t, serveLeniently), startOrigin(t, admitByName)
	password, forward := users(t, "ann"), &zone.Auth{Pool: "auth", Path: "/verify"}
	seeds := uint64(100)
	if testing.Short() {
		seeds = 15
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s := &seededSite{Rand: rand.New(rand.NewPCG(seed, 0))}
			s.generate(dir, password, forward)
			z := site(o.address(), namedPool("auth", service.address()), s.addRewrites, options(func(b *zone.LoadBalancer) { *b = s.LoadBalancer }))
			n := startNode(t, allowFiles(dir), withSmallCache)
			view := n.publish(z)
			served := 0
			for range 30 {
				visited := s.visitedPath()
				for _, target := range []string{visited, s.respell(visited)} {
					// The user goes first, and fills the cache.
					user := n.get(target, signedIn("ann"), "Name: ann")
					if isRefusal(user) {
						t.Errorf("%s: a user got %d", target, user.status)
					}
					served += len(contentMark.FindAllString(user.body, 1))
					stranger := n.get(target)
					s.checkContent(t, visited, target, stranger.body)
					if target == visited {
						checkPrediction(t, view, target, isRefusal(stranger))
					}
				}
			}
			if served == 0 {
				t.Error("no request found a file")
			}
		})
	}
}

// seededInclude returns what the file parts.html of a directory includes.
func seededInclude(directory int) string {
	language := []string{"/en", ""}[directory%2]
	return language + seededDirectories[(directory+3)%len(seededDirectories)] + "/k.txt"
}

func isRefusal(r reply) bool {
	return r.status == http.StatusUnauthorized || r.status == http.StatusSeeOther
}

func (s *seededSite) checkContent(t *testing.T, visited, target, body string) {
	t.Helper()
	for _, found := range contentMark.FindAllStringSubmatch(body, -1) {
		file := found[1]
		_, readable := s.protection(file)
		// An include is a request of its own, so its path can be the public one.
		isIncluded := strings.HasSuffix(visited, "/parts.html") && s.allows("/en"+file, file)
		if !readable && !s.allows(visited, file) && !isIncluded {
			t.Errorf("%s: a stranger got %s", target, file)
		}
	}
}

// checkPrediction checks that a dry run, as in replay and gdn rules test, predicts a stranger's refusal.
func checkPrediction(t *testing.T, view *edge.View, target string, refused bool) {
	t.Helper()
	r := decision.Request{Request: rules.Request{Host: "www.example.com", Method: "GET", Scheme: "http", Header: http.Header{}, DryRun: true}}
	noError(t, r.SetTarget(r.Host, target))
	var d decision.Decision
	decision.Decide(&d, view.Host(r.Host), &r, nil)
	predicted := len(d.Auth) > 0
	dependsOnFile := !predicted && decision.MayNeedAuth(&d)
	if predicted != refused && !dependsOnFile {
		t.Errorf("%s: refused is %t, but a dry run says %t", target, refused, predicted)
	}
}
