package cli_test

import (
	"cmp"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli"
)

func TestBridgePutFailsIfTheSavedDocumentIsRefused(t *testing.T) {
	member := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusAccepted)
		fmt.Fprint(w, `{"version": 2, "verb": "refused", "reason": "the cohort aborted it"}`)
	}))
	defer member.Close()
	for flag, want := range map[string]int{"--json=false": 1, "--json": 1, "--for-replacement": 0} {
		var out strings.Builder
		env := cli.Env{Stdin: strings.NewReader("version: 1"), Stdout: &out, Stderr: &out}
		code := cli.Run(t.Context(), []string{"bridge", "put", "-", "--url", member.URL, flag}, env)
		if code != want || !strings.Contains(out.String(), "aborted it") {
			t.Errorf("%s: exit status %d, want %d: %s", flag, code, want, &out)
		}
	}
}

func TestBridgePutWaits(t *testing.T) {
	const (
		trial    = `"digest": "new", "source": {"version": 2, "verb": "in step"}, "rollout": {"version": 2, "state": "committed", "confirm_pending": true}`
		refused  = `"digest": "old", "source": {"version": 2, "verb": "refused", "reason": "the cause"}`
		aborted  = `"digest": "old", "source": {"version": 2, "verb": "%s", "reason": "the cause", "failed": "aborted"}, "rollout": {"version": %d}`
		previous = `"digest": "old", "source": {"version": 2, "verb": "waits"}, "rollout": {"version": 2, "state": "reverted"}`
	)
	for name, tt := range map[string]struct {
		first, last, timeout string
		exit                 int
		output               string
	}{
		"confirmed":    {previous, `"digest": "new", "ready": true, "rollout": {"state": "confirmed", "confirmed": {"digest": "new"}}`, "", 0, `"verb": "in step"`},
		"standalone":   {"", `"digest": "new", "ready": true`, "", 0, `"verb": "in step"`},
		"aborted":      {"", refused + `, "rollout": {"version": 2, "state": "aborted"}`, "", 3, "rollout_aborted"},
		"reverted":     {trial, refused + `, "rollout": {"version": 2, "state": "reverted"}`, "", 4, "rollout_reverted"},
		"not proposed": {"", refused + `, "rollout": {"version": 1, "state": "reverted"}`, "", 1, "the cause"},
		"late view":    {"", fmt.Sprintf(aborted, "refused", 1), "", 3, "rollout_aborted"},
		"next rollout": {"", fmt.Sprintf(aborted, "behind", 3), "1s", 3, "rollout_aborted"},
		"overtaken":    {"", `"digest": "old", "source": {"version": 2, "verb": "behind", "reason": "the cause"}`, "1s", 1, "the cause"},
		"not built":    {"", `"digest": "old", "source": {"version": 2, "verb": "reload", "reason": "the cause"}`, "", 1, "the cause"},
		"superseded":   {"", `"digest": "other", "version": 3, "source": {"version": 3}`, "", 1, "version 3"},
		"unfinished":   {"", trial + `, "ready": true`, "50ms", 5, "rollout_unfinished"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var polls atomic.Int32
			member := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				switch {
				case r.Method == http.MethodPut:
					fmt.Fprint(w, `{"version": 2, "digest": "new", "verb": "underway", "reason": "voting"}`)
				case polls.Add(1) == 1 && tt.first != "":
					fmt.Fprint(w, "{"+tt.first+"}")
				default:
					fmt.Fprint(w, "{"+tt.last+"}")
				}
			}))
			defer member.Close()
			var out strings.Builder
			args := []string{"bridge", "put", "-", "--url", member.URL, "--wait", "--json", "--timeout", cmp.Or(tt.timeout, "2m")}
			code := cli.Run(t.Context(), args, cli.Env{Stdin: strings.NewReader("version: 1"), Stdout: &out, Stderr: &out})
			if code != tt.exit || !strings.Contains(out.String(), tt.output) {
				t.Errorf("exit status %d, want %d: %s", code, tt.exit, &out)
			}
		})
	}
}

func TestBridgePutNamesTheVersionToSet(t *testing.T) {
	member := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusPreconditionFailed)
		fmt.Fprint(w, `{"code": "version_changed", "version": 2, "detail": "another ETag"}`)
	}))
	defer member.Close()
	for flag, want := range map[string]string{"--json=false": "set version: 2 in the file", `--if-match="1"`: "another ETag"} {
		var out strings.Builder
		env := cli.Env{Stdin: strings.NewReader("version: 1"), Stdout: &out, Stderr: &out}
		code := cli.Run(t.Context(), []string{"bridge", "put", "-", "--url", member.URL, flag}, env)
		if code != 1 || !strings.Contains(out.String(), want) {
			t.Errorf("%s: exit status %d: %s", flag, code, &out)
		}
	}
}

func TestBridgePutOffersConsent(t *testing.T) {
	member := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			fmt.Fprint(w, `{"source": {"version": 3, "verb": "refused"}, "rollout": {"version": 3, "state": "aborted"}, "acceptable": ["silent:r"]}`)
			return
		}
		if r.URL.Query().Get("accept") != "down:a" {
			t.Errorf("the request is %s", r.URL)
		}
		fmt.Fprint(w, `{"version": 3, "digest": "new", "verb": "underway"}`)
	}))
	defer member.Close()
	var out strings.Builder
	args := []string{"bridge", "put", "-", "--url", member.URL, "--wait", "--if-match", `"2"`, "--accept=down:a"}
	code := cli.Run(t.Context(), args, cli.Env{Stdin: strings.NewReader("version: 1"), Stdout: &out, Stderr: &out})
	if want := `--wait --accept=down:a --if-match '"3"' --accept=silent:r`; code != 3 || !strings.Contains(out.String(), want) {
		t.Errorf("exit status %d: %s", code, &out)
	}
}

func TestBridgePutPrintsTheCauseOfARevertAndOneRemedy(t *testing.T) {
	for reason, want := range map[string]string{
		"the cause (remedy: guard it with has()); to drop it, undo": "is not applied: the cause\nhint: guard it with has()\n",
		"a cause without a remedy":                                  "is not applied: a cause without a remedy\n",
	} {
		member := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPut {
				fmt.Fprint(w, `{"version": 2, "digest": "new", "verb": "underway"}`)
				return
			}
			fmt.Fprintf(w, `{"source": {"version": 2, "verb": "refused", "reason": %q},
				"rollout": {"version": 2, "state": "reverted", "reason": "the cause"}}`, reason)
		}))
		defer member.Close()
		var out strings.Builder
		env := cli.Env{Stdin: strings.NewReader("version: 1"), Stdout: &out, Stderr: &out}
		code := cli.Run(t.Context(), []string{"bridge", "put", "-", "--url", member.URL, "--wait"}, env)
		if code != 4 || !strings.HasSuffix(out.String(), want) {
			t.Errorf("exit status %d: %s", code, &out)
		}
	}
}
