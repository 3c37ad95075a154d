package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/host/launcher"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/host/standalone"
	"github.com/guardyn-edge/guardyn/internal/syntax/gateway"
)

// maxToken is the maximum size of a token file in bytes.
const maxToken = 4 << 10

// client returns a client of the configured control plane.
func (a *app) client() (*api.Client, error) {
	t, err := a.target()
	if err != nil {
		return nil, err
	}
	return a.clientOf(t)
}

func (a *app) clientOf(t apiTarget) (*api.Client, error) {
	if a.Transport != nil {
		return api.NewClient(t.URL, t.Token, &http.Client{Transport: a.Transport})
	}
	return t.client()
}

// apiCommand returns a command that takes n arguments and calls run with a client.
func (a *app) apiCommand(use, short string, n int, run func(context.Context, *api.Client, []string) error) *cobra.Command {
	return &cobra.Command{Use: use, Short: short, Args: args(n, n), RunE: func(cmd *cobra.Command, args []string) error {
		c, err := a.client()
		if err != nil {
			return err
		}
		return run(cmd.Context(), c, args)
	}}
}

// confirm prints a message if err is nil, and returns err.
func (a *app) confirm(err error, format string, args ...any) error {
	if err == nil {
		a.printf(format+"\n", args...)
	}
	return err
}

// fileToken reads the token that --token-file names.
func (a *app) fileToken() (string, error) {
	data, _, err := a.readText(a.tokenFile, maxToken)
	// The kubelet mounts a directory in place of a missing key, and keeps it for the life of the pod.
	if errors.Is(err, syscall.EISDIR) && launcher.InPod(a.Getenv) {
		return "", hint(fmt.Errorf("token file: %w", err),
			"add a token under this pod's name to the Secret in the chart's value node.tokenSecret, and then delete the pod")
	}
	if err != nil {
		return "", fmt.Errorf("token file: %w", err)
	}
	// Accept the saved output of gdn token create.
	for line := range strings.Lines(string(data)) {
		if token, ok := strings.CutPrefix(strings.TrimSpace(line), envToken+"="); ok {
			return token, nil
		}
	}
	return strings.TrimSpace(string(data)), nil
}

// collect reads a listing to its end, or its first limit items when limit is above zero.
func collect[T any](ctx context.Context, limit int, list func(context.Context, api.PageOptions) (*api.Page[T], error)) ([]T, error) {
	items := []T{}
	for item, err := range api.All(ctx, list) {
		if err != nil {
			return nil, err
		}
		items = append(items, item)
		if limit > 0 && len(items) == limit {
			break
		}
	}
	return items, nil
}

// explainAPI returns a hint for an API error and, optionally, a replacement message.
func explainAPI(err error) (message, next string) {
	var e *api.Error
	if !errors.As(err, &e) {
		return "", ""
	}
	switch {
	case e.Code == "unexpected_answer" && gateway.Advice(e.Status) != "":
		return "", "see the log of the proxy in front of the control plane"
	case e.Code == "unexpected_answer":
		return "", "check the host and port in GUARDYN_API_URL (or --api-url), and use https:// if the control " +
			"plane serves TLS"
	case e.Code == standalone.CodeOutage:
		return "", "the control plane starts by itself after the repair; until then, gdn node hold on each node takes back the last change"
	case e.Code == "plan_changed":
		return "", "the saved or live configuration has changed since the plan, or its review request has ended; run gdn plan to see the new plan"
	case e.Code == "conflict":
		return "", "another change was published concurrently; see gdn history, then run gdn plan for the remaining changes"
	case e.Rollout != nil && e.Rollout.Open:
		return "", fmt.Sprintf("run gdn rollout wait %s to wait for the rollout to finish, or %s", e.Rollout.ID, endVerb(e.Rollout, ""))
	case e.Code == "rollout_state":
		return "", "gdn rollout history lists rollout outcomes; gdn undo takes back a change that is live"
	case e.Code == "no_rollout":
		return "", "gdn apply --coordinated starts a rollout"
	case e.Code == "no_parent", e.Code == "version_unknown", e.Code == "version_live":
		return "", "gdn history lists the versions; * marks the live one"
	case e.Code == "ahead_node":
		return "", "if the database was restored from a backup, run gdn recover --bump-epoch and then gdn apply, " +
			"or gdn recover --adopt to keep what nodes serve; " +
			"if not, look for a second control plane that has the same key"
	case e.Code == "disruptive":
		return "", "review the lines marked !, then run the command again with --accept-disruption"
	case refusalHint(e.Code) != "":
		return "", refusalHint(e.Code)
	case e.Status == http.StatusUnauthorized:
		return "", "set GUARDYN_TOKEN (or --token-file) to a token of this control plane, or run gdn login; gdn dev writes one to dev.env"
	case e.Code == "out_of_scope":
		return "", "gdn token show prints the token's zones and actions"
	case e.Code == "signed_up", e.Code == "operator_recovers", e.Code == "sso_required": // no role would help, and the message says what does
		return "", ""
	case e.Code == "access_elsewhere":
		return "", "an operator can run gdn user link EMAIL"
	case e.Status == http.StatusForbidden:
		return "", "the token's role in the workspace does not allow this; ask an admin of the workspace, or an operator"
	case e.NothingHere():
		return "this token does not have the required permission", "gdn status shows the token's workspace; publishing and managing " +
			"nodes, users and workspaces need an operator's token\n" +
			"      an operator can let a workspace's admins publish with gdn workspace admin-publish WORKSPACE on"
	case e.Status == http.StatusNotFound:
		return "", "check the name, and the token's workspace and zones (see gdn token show); some commands need an operator's token"
	case e.Status == http.StatusPreconditionFailed:
		return "", "the object changed after it was read; review it and try again"
	case e.Code == "database_unavailable":
		return "", "nodes keep serving; check that the database runs, and see the control plane's log for details"
	case e.Code == "busy", e.Code == "nodes_unreported": // the log has no more details
		return "", ""
	case e.Status >= http.StatusInternalServerError:
		return "", "see the control plane's log for details"
	}
	return "", ""
}

// nextApply is the reminder, printed after each edit, that saved changes are not yet live.
const nextApply = "not live yet: gdn status shows whether it can be published"
