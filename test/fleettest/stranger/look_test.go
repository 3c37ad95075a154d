package stranger

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
)

// look has both clients request pages from every node, and checks what the stranger gets.
func (w *world) look(pages []page) {
	for _, n := range w.nodes {
		for p, got := range w.browse(n, pages) {
			w.checkStranger(n, resource{p, got.stranger})
			n.seen[p] = got
		}
	}
}

// browse sends its requests together, so that a slow origin delays it only once.
func (w *world) browse(n *edge, pages []page) map[page]view {
	views := make([]view, len(pages))
	errs := make([]error, 2*len(pages))
	var requests sync.WaitGroup
	for i, p := range pages {
		requests.Go(func() { views[i].stranger, errs[2*i] = asStranger(n, p) })
		requests.Go(func() { views[i].visitor, errs[2*i+1] = w.asVisitor(n, p) })
	}
	requests.Wait()
	if err := errors.Join(errs...); err != nil {
		w.failf("%s: %v", n.Name, err)
	}
	byPage := map[page]view{}
	for i, p := range pages {
		byPage[p] = views[i]
	}
	return byPage
}

func asStranger(n *edge, p page) (origin string, _ error) {
	_, body, err := n.Request("http://" + p.String())
	if err != nil {
		return "", err
	}
	return originOf(p, body)
}

func (w *world) asVisitor(n *edge, p page) (origin string, _ error) {
	req, err := http.NewRequest(http.MethodGet, "http://"+n.HTTPAddr()+p.path, nil)
	if err != nil {
		return "", err
	}
	req.Host = p.host
	req.SetBasicAuth(visitorName, visitorPassword)
	resp, err := w.office[w.visits.Add(1)%officeSize].Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return "", err
	}
	return originOf(p, string(body))
}

// originOf returns the origin whose marker a body has, or "" if it has none.
func originOf(p page, body string) (string, error) {
	origin, _, found := strings.Cut(body, markerText)
	if !found {
		return "", nil
	}
	if body != (resource{p, origin}).marker() {
		return "", fmt.Errorf("%s returns another page: %q", p, body)
	}
	return origin, nil
}
