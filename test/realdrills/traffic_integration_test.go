//go:build integration && realdrills

package realdrills

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

const (
	readerPause = time.Second
	editorCount = 4
	editorPause = 12 * time.Second // between the visits of one editor
	botPause    = 3 * time.Second

	// stories is the number of pages that each application has besides its front page.
	stories = 12
	// deadLink is a missing page that other sites link to.
	deadLink = "/old-story"

	tunnelAddress  = "127.0.0.2"
	scraperAddress = "127.4.0.1"
)

// An application describes how people use one of the real applications.
type application struct {
	name  string
	story string // the path of a page, with %d for its number
	// signedIn is text that only the pages of a signed-in user contain.
	signedIn  string
	newEditor func(s *server, b *browser) editor
}

// An editor works in one browser.
type editor interface {
	signIn() error
	// tasks returns what the editor does in turn, one task for each visit.
	tasks() []func() error
}

// A visit is a page load with its files, or one task of an editor.
type visit struct {
	began, ended time.Time
	err          error
}

// traffic sends the visitors of one site, and records their visits.
type traffic struct {
	server     *server
	app        *application
	oneAddress bool
	// editing says whether the editors are at work.
	editing atomic.Bool
	// practised counts the editors who have attempted each of their tasks.
	practised atomic.Int32

	ctx     context.Context
	running sync.WaitGroup

	mu     sync.Mutex
	visits []visit // in the order in which they ended
}

// startTraffic sends visitors until the test ends.
func startTraffic(s *server, c drillCase) *traffic {
	tr := &traffic{server: s, app: c.origin.App, oneAddress: c.oneAddress, ctx: s.t.Context()}
	s.t.Cleanup(tr.running.Wait)
	tr.editing.Store(c.editors == active || c.editors == earlier)
	tr.running.Go(tr.sendReaders)
	tr.running.Go(tr.sendBots)
	// The editors share their cached files. Each would otherwise load megabytes of scripts.
	cached := new(sync.Map)
	for i := range editorCount {
		b := newBrowser(tr.ctx, tr.client(fmt.Sprintf("127.2.%d.1", i)), cached)
		e := tr.app.newEditor(s, b)
		tr.running.Go(func() { tr.sendEditor(i, e, b) })
	}
	return tr
}

func (tr *traffic) client(address string) *http.Client {
	if tr.oneAddress {
		address = tunnelAddress
	}
	return tr.server.newClient(address)
}

// record runs a visit, and returns its error.
func (tr *traffic) record(visitor string, run func() error) error {
	began := time.Now()
	err := run()
	if tr.ctx.Err() != nil {
		return err // the end of the drill has interrupted it
	}
	if err != nil {
		tr.server.transcript.Printf("%s failed: %v", visitor, err)
	}
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.visits = append(tr.visits, visit{began, time.Now(), err})
	return err
}

// since returns the number of finished visits that began after a time, and those that failed.
func (tr *traffic) since(start time.Time) (total int, failed []visit) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	for _, v := range tr.visits {
		if v.began.Before(start) {
			continue
		}
		total++
		if v.err != nil {
			failed = append(failed, v)
		}
	}
	return total, failed
}

// sendReaders starts visits at a fixed rate, however long they take. Every tenth is a crawler's.
func (tr *traffic) sendReaders() {
	random := rand.New(rand.NewPCG(1, 2))
	for n := 0; wait.Sleep(tr.ctx, readerPause); n++ {
		target, text := tr.pickPage(random)
		if n%10 == 9 {
			tr.running.Go(func() { _ = tr.record("crawler", func() error { return tr.crawl(target) }) })
			continue
		}
		address := fmt.Sprintf("127.1.%d.1", random.IntN(250))
		tr.running.Go(func() { _ = tr.record("reader", func() error { return tr.read(address, target, text) }) })
	}
}

// pickPage returns the URL of a page, and text that the page contains.
func (tr *traffic) pickPage(random *rand.Rand) (target, text string) {
	target, text = siteURL+"/", "Drill site"
	if random.IntN(4) > 0 {
		// The first stories are the most popular.
		n := 1 + min(random.IntN(stories), random.IntN(stories))
		target, text = siteURL+fmt.Sprintf(tr.app.story, n), fmt.Sprintf("Story number %d", n)
	}
	switch random.IntN(10) {
	case 0:
		target = strings.Replace(target, "https:", "http:", 1)
	case 1:
		target += "?utm_source=newsletter"
	case 2:
		target += "?utm_source=social"
	}
	return target, text
}

func (tr *traffic) read(address, target, text string) error {
	b := newBrowser(tr.ctx, tr.client(address), new(sync.Map))
	defer b.client.CloseIdleConnections()
	if err := b.open(target, text); err != nil {
		return err
	}
	if b.page.contains(tr.app.signedIn) {
		return fmt.Errorf("%s is the page of a signed-in user", target)
	}
	return nil
}

func (tr *traffic) crawl(target string) error {
	client := tr.client("127.3.0.1")
	defer client.CloseIdleConnections()
	header := http.Header{"User-Agent": {"Mozilla/5.0 (compatible; ExampleBot/1.0)"}}
	p, err := send(tr.ctx, client, http.MethodGet, target, header, nil)
	if err != nil {
		return err
	}
	if strings.Contains(p.header.Get("X-Robots-Tag"), "noindex") {
		return errors.New("X-Robots-Tag removes " + target + " from the search index")
	}
	return nil
}

// sendBots sends the requests that a site's owner does not care about. They are not visits, so their
// results are ignored.
func (tr *traffic) sendBots() {
	const listMethods = "<methodCall><methodName>system.listMethods</methodName></methodCall>"
	requests := []struct{ address, method, path, body string }{
		{scraperAddress, http.MethodGet, fmt.Sprintf(tr.app.story, 1), ""},
		{"127.5.0.1", http.MethodGet, "/.env", ""},
		{"127.5.1.1", http.MethodPost, "/xmlrpc.php", listMethods},
		{"127.5.2.1", http.MethodGet, deadLink, ""},
		{scraperAddress, http.MethodGet, fmt.Sprintf(tr.app.story, 2), ""},
		{"127.5.0.1", http.MethodGet, "/.git/config", ""},
		{"127.5.3.1", http.MethodGet, "/phpmyadmin/", ""},
	}
	for n := 0; wait.Sleep(tr.ctx, botPause); n++ {
		r := requests[n%len(requests)]
		client := tr.client(r.address)
		_, _ = send(tr.ctx, client, r.method, siteURL+r.path, http.Header{}, []byte(r.body))
		client.CloseIdleConnections()
	}
}

// sendEditor makes the visits of the editor with the given index. Editors take turns, and start with
// different tasks.
func (tr *traffic) sendEditor(index int, e editor, b *browser) {
	defer b.client.CloseIdleConnections()
	tasks, next, signedIn := e.tasks(), index, false
	for pause := editorPause / editorCount * time.Duration(index); wait.Sleep(tr.ctx, pause); pause = editorPause {
		if !tr.editing.Load() {
			continue
		}
		err := tr.record("editor", func() error {
			if !signedIn {
				b.restart()
				if err := e.signIn(); err != nil {
					return err
				}
			}
			return tasks[next%len(tasks)]()
		})
		// After a failure, a person tries again from the start.
		signedIn = err == nil
		next++
		if next == index+len(tasks) {
			tr.practised.Add(1)
		}
	}
}
