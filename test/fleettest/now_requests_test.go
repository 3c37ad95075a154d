package fleettest_test

import (
	"context"
	"encoding/json/v2"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli"
)

// An editTransport counts the edits that a command sends, and loses the responses to the first of them.
type editTransport struct {
	http.RoundTripper
	sent, toLose int
	// isDownOnRetry answers the later edits like a control plane that is restarting.
	isDownOnRetry bool
}

func (e *editTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := e.RoundTripper.RoundTrip(r)
	if r.URL.Path != "/v1/edits" || err != nil {
		return resp, err
	}
	e.sent++
	if e.sent > e.toLose && e.isDownOnRetry {
		body := `{"status": 503, "code": "unavailable", "title": "Service Unavailable", "detail": "The database is unavailable."}`
		header := http.Header{"Content-Type": {"application/problem+json"}}
		return &http.Response{StatusCode: http.StatusServiceUnavailable, Header: header, Body: io.NopCloser(strings.NewReader(body))}, resp.Body.Close()
	}
	if e.sent > e.toLose {
		return resp, nil
	}
	return nil, errors.Join(errors.New("the response was lost"), resp.Body.Close())
}

func (f fleet) countChanges() int {
	c, err := client.New(f.URL, f.Token, f.HTTP)
	f.Must(nil, err)
	page, err := c.Changes(f.t.Context(), client.ChangeOptions{})
	f.Must(nil, err)
	return len(page.Items)
}

func TestRetryOfNowReturnsItsDryRun(t *testing.T) {
	withSharedWiki(t, func(w sharedWiki) {
		edits := &editTransport{RoundTripper: w.HTTP.Transport, toLose: 1}
		command := "site add new.example.com --no-tls --now --json --origin " + w.Origin("new")
		exit, output := w.ann.attempt(w.t.Context(), command, func(env *cli.Env) { env.Transport, env.Stderr = edits, io.Discard })
		var got client.EditResult
		w.Must(nil, json.Unmarshal([]byte(output), &got))
		if exit != 0 || edits.sent != 2 || got.Change == nil || got.Plan == nil || got.Plan.Changes == 0 || got.Access == "" {
			w.t.Errorf("exit code %d after %d requests:\n%s", exit, edits.sent, output)
		}
	})
}

// interruptingWriter stands for a person who presses Ctrl-C at the first output.
type interruptingWriter context.CancelFunc

func (interrupt interruptingWriter) Write(p []byte) (int, error) {
	interrupt()
	return len(p), nil
}

func TestTerminalGetsThePlanBeforeAnythingIsQueued(t *testing.T) {
	withSharedWiki(t, func(w sharedWiki) {
		before := w.countChanges()
		ctx, interrupt := context.WithCancel(w.t.Context())
		defer interrupt()
		exit, output := w.ann.attempt(ctx, headerNow, func(env *cli.Env) {
			env.Stdout, env.StderrIsTerminal = interruptingWriter(interrupt), true
		})
		if made := w.countChanges() - before; exit == 0 || made != 0 {
			w.t.Errorf("exit code %d and %d changes:\n%s", exit, made, output)
		}
	})
}

func TestNowIsOneRequest(t *testing.T) {
	for name, tt := range map[string]struct {
		command, output        string
		lost, exit, sent, made int
		isDownOnRetry          bool
	}{
		"published":                    {command: headerNow, output: "is live", sent: 1, made: 1},
		"refused":                      {command: setWiki + "--path / --respond gone --status 404 --now", output: "nothing was published", exit: 1, sent: 1},
		"one response lost":            {command: headerNow, output: "is live", lost: 1, sent: 2, made: 1},
		"result after a lost response": {command: headerNow + " --json", output: `"host": "wiki.`, lost: 1, sent: 2, made: 1},
		"down after a lost response":   {command: headerNow, output: "may still be published", lost: 1, exit: 1, sent: 2, made: 1, isDownOnRetry: true},
		"all responses lost":           {command: headerNow, output: "may still be published", lost: 2, exit: 1, sent: 2, made: 1},
	} {
		t.Run(name, func(t *testing.T) {
			withSharedWiki(t, func(w sharedWiki) {
				before, edits := w.countChanges(), &editTransport{RoundTripper: w.HTTP.Transport, toLose: tt.lost, isDownOnRetry: tt.isDownOnRetry}
				exit, output := w.ann.attempt(w.t.Context(), tt.command, func(env *cli.Env) { env.Transport = edits })
				made := w.countChanges() - before
				if exit != tt.exit || edits.sent != tt.sent || made != tt.made || !strings.Contains(output, tt.output) {
					w.t.Errorf("exit code %d, %d requests and %d changes:\n%s", exit, edits.sent, made, output)
				}
			})
		})
	}
}
