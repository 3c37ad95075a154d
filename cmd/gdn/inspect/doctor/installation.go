package doctor

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/describe"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/protocol/problem"
)

// A clock that is off by clockWarning confuses logs. At clockFailure, new certificates and tokens
// may be judged wrongly.
const (
	clockWarning = 5 * time.Second
	clockFailure = time.Minute
)

// Installation checks the control plane and the nodes.
func (c *Checker) Installation(ctx context.Context) (*Report, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	r := new(Report)
	me, err := c.API.Whoami(ctx)
	refusal, responded := errors.AsType[*client.Error](err)
	switch {
	case err != nil && (!responded || refusal.Code == "unexpected_answer"):
		r.add("control_plane", Failed.saying("%v", err).
			fix("start it with gdn standalone, gdn serve or gdn dev, or correct GUARDYN_API_URL or the context"))
		return r, nil
	case err != nil:
		return c.explain(ctx, err)
	case !me.Operator:
		return nil, ErrNotOperator
	}
	began := time.Now()
	state, err := c.API.Installation(ctx)
	if err != nil {
		return c.explain(ctx, err)
	}
	clocks := checkClocks(state, began, time.Now())
	r.add("control_plane", OK.saying("the API responds, and accepts the token of %s", me.Email))
	r.add("database", checkReadiness(filter(state.Problems, func(p client.Problem) bool { return !isKeyProblem(p) })))
	r.add("signing_key", c.checkSigningKey(ctx, filter(state.Problems, isKeyProblem)))
	r.add("secret_key", c.checkSecretKey(ctx))
	r.add("clocks", clocks)
	if step, differ := checkAllowLists(state.Nodes); differ {
		r.add("settings", step)
	}
	c.Server.checkSettings(r, state.Nodes)
	r.add("nodes", c.checkNodes(ctx, state))
	r.add("queue", checkQueue(state.Queue, state.DatabaseTime))
	r.add("acme", checkAccount(state.ACME))
	if state.Backups != nil {
		r.add("last_backup", c.checkBackups(state.Backups, state.Time))
	}
	if state.NoWebhook { // no warning, because the operator may watch the metrics instead
		r.add("webhook", Skipped.saying("none is set, so nobody is notified if a live change fails; set GUARDYN_WEBHOOK_URL, with GUARDYN_WEBHOOK_SECRET or GUARDYN_WEBHOOK_FORMAT=text").optional())
	}
	for _, w := range state.Warnings {
		r.add(strings.TrimSuffix(w.Code, "_failing"), Warning.saying("%s", w.Message).fix("%s", problem.Code(w.Code).Fix()))
	}
	r.add("problems", c.countProblems(ctx))
	return r, nil
}

// explain handles an API error that ends a run. If the control plane failed because it is not
// ready, explain returns a report with the reason. Otherwise it returns err.
func (c *Checker) explain(ctx context.Context, err error) (*Report, error) {
	if failure, ok := errors.AsType[*client.Error](err); !ok || failure.Status < http.StatusInternalServerError {
		return nil, err
	}
	notReady, ok := errors.AsType[*client.Error](c.API.Ready(ctx))
	if !ok || len(notReady.Errors) == 0 {
		return nil, err
	}
	r := new(Report)
	r.add("control_plane", OK.saying("the API responds"))
	r.add("database", checkReadiness(notReady.Errors))
	return r, nil
}

func checkReadiness(problems []client.Problem) Step {
	if len(problems) == 0 {
		return OK.saying("the database responds, and its schema and live version are usable")
	}
	step := Failed.saying("%s", messages(problems))
	if problems[0].Code == "database_unavailable" {
		return step.fix("start the database server, and check GUARDYN_DATABASE_URL; the control plane's log has the error. " +
			"With its own database, restart gdn standalone, which then names the repair")
	}
	return step.fix("do as the message says; the control plane's log has details")
}

func isKeyProblem(p client.Problem) bool {
	return p.Code == "key_mismatch" || p.Code == "signing_key_mismatch"
}

func (c *Checker) checkSigningKey(ctx context.Context, problems []client.Problem) Step {
	if len(problems) > 0 { // gdn keys reseal would fail
		return Failed.saying("%s", messages(problems)).
			fix("restore the right signing key, or list both the old and the new public key on every node and control plane; then restart them")
	}
	keys, err := c.API.Keys(ctx)
	if err != nil {
		return unchecked(err)
	}
	var distrust, trustsMore []string
	trust := 0
	for _, n := range keys.Nodes {
		if len(n.TrustedKeys) > 1 {
			trustsMore = append(trustsMore, n.Name)
		}
		if n.Trusts {
			trust++
		} else if !n.ReportedAt.IsZero() {
			distrust = append(distrust, n.Name)
		}
	}
	switch {
	case distrust != nil:
		return Failed.saying("key %s is not trusted by %s", keys.KeyID, list(distrust, ", ")).
			fix("add %s to GUARDYN_CONFIG_PUBLIC_KEYS on those nodes, and restart them", keys.Public)
	case keys.LiveKeyID != "" && keys.LiveKeyID != keys.KeyID:
		return Warning.saying("the live version is signed with the earlier key %s", keys.LiveKeyID).fix("sign it with the current key").run("gdn keys reseal")
	case trustsMore != nil:
		return Warning.saying("besides key %s, another is trusted by %s", keys.KeyID, list(trustsMore, ", ")).
			fix("finish the rotation; then run gdn join on those nodes, or remove the old key from their GUARDYN_CONFIG_PUBLIC_KEYS")
	case trust == 0:
		return Skipped.saying("no node has reported its keys")
	}
	return OK.saying("key %s is trusted by %d of %s", keys.KeyID, trust, plural.Count(len(keys.Nodes), "node"))
}

func (c *Checker) checkSecretKey(ctx context.Context) Step {
	secret, err := c.API.SecretRecipient(ctx)
	switch {
	case err != nil:
		return unchecked(err)
	case secret.Recipient == "":
		return Skipped.saying("GUARDYN_SECRET_RECIPIENT is not set; certificates and function secrets need it").optional()
	case secret.Fleet == nil:
		return Skipped.saying("not every node has reported its identities")
	case !slices.Contains(secret.Fleet.Recipients, secret.Recipient):
		return Failed.saying("not every node can decrypt private keys for %s", secret.Recipient).
			fix("add that recipient's identity to GUARDYN_SECRET_IDENTITIES on every node, and restart them")
	}
	return OK.saying("every active node can decrypt private keys")
}

// checkClocks compares each clock with the control plane's, which was read between began and ended.
func checkClocks(state *client.Installation, began, ended time.Time) Step {
	var wrong []string
	status, compared := OK, 0
	compare := func(name string, offset time.Duration) {
		if offset.Abs() < clockWarning {
			return
		}
		direction := "ahead of"
		if offset < 0 {
			direction = "behind"
		}
		wrong = append(wrong, fmt.Sprintf("%s is %s %s the control plane", name, offset.Abs().Round(time.Second), direction))
		if offset.Abs() >= clockFailure {
			status = Failed
		} else if status == OK {
			status = Warning
		}
	}
	compare("this machine", max(began.Sub(state.Time), 0)+min(ended.Sub(state.Time), 0))
	database := state.DatabaseTime.Sub(state.Time)
	compare("the database", database)
	for _, n := range state.Nodes {
		if n.ClockOffset != nil {
			compared++
			compare("node "+n.Name, database+time.Duration(*n.ClockOffset*float64(time.Second)))
		}
	}
	if wrong != nil {
		return status.saying("%s", list(wrong, "; ")).fix("synchronise the clocks with NTP, for example with timedatectl set-ntp true")
	}
	return OK.saying("this machine, the database and %d of %s are within %s of the control plane", compared, plural.Count(len(state.Nodes), "node"), clockWarning)
}

func (c *Checker) checkNodes(ctx context.Context, state *client.Installation) Step {
	var faults, held, behind, empty []string
	var first string
	total, ahead := 0, false
	for n, err := range client.All(ctx, c.API.Nodes) {
		if err != nil {
			return unchecked(err)
		}
		total++
		ahead = ahead || (n.Ahead != nil && n.Ahead.Proven)
		lacksAddresses := slices.ContainsFunc(state.Nodes, func(i client.InstallationNode) bool { return i.Name == n.Name && i.LacksAddresses })
		if presence := describe.Presence(n); presence == nodeproto.Unheard {
			behind = append(behind, n.Name+" "+presence.Phrase())
		} else if presence == nodeproto.Held && n.Ahead == nil {
			held = append(held, n.Name+" "+faultOf(n))
		} else if fault := faultOf(n); fault != "" {
			if faults = append(faults, n.Name+" "+fault); first == "" {
				first = n.Name
			}
		} else if lacksAddresses {
			behind = append(behind, n.Name+" has no addresses for proxied names")
		} else if n.GenerationsBehind != nil && *n.GenerationsBehind > 0 {
			behind = append(behind, n.Name+" does not serve the live version yet")
		} else if n.Version == 0 {
			empty = append(empty, n.Name+" has not installed any version")
		}
	}
	// Before the first publication, every node is empty.
	if len(empty) < total {
		behind = append(behind, empty...)
	}
	switch {
	case total == 0:
		return Failed.saying("no node is registered").fix("register one, and start gdn edge with the settings that this prints").run("gdn node add edge-1 --env")
	case ahead:
		return Failed.saying("%s", list(slices.Concat(faults, held, behind), "; ")).
			fix("keep what those nodes serve, or use --bump-epoch instead and then publish the saved zones").run("gdn recover --adopt")
	case faults != nil:
		return Failed.saying("%s", list(slices.Concat(faults, held, behind), "; ")).
			fix("start or repair each of them, or remove it with gdn node rm").run("gdn node show %s", quote(first))
	case held != nil:
		return Failed.saying("%s", list(append(held, behind...), "; ")).
			fix("undo the mistake; if a node holds back edits that are wanted, run gdn node release there").run("gdn node list")
	case behind != nil:
		return Warning.saying("%s", list(behind, "; ")).
			fix("set GUARDYN_EDGE_ADDRESSES (--addresses for gdn standalone) where it is missing, and wait for nodes that are behind").run("gdn node list")
	case empty != nil:
		return OK.saying("%s connected, without a configuration so far", plural.Count(total, "node"))
	}
	return OK.saying("%s connected and current", plural.Count(total, "node"))
}

func checkAllowLists(nodes []client.InstallationNode) (_ Step, differ bool) {
	var gaps []string
	for _, n := range nodes {
		if n.NotAllowed != "" {
			gaps = append(gaps, n.Name+" does not allow "+n.NotAllowed)
		}
	}
	return Warning.saying("%s", list(gaps, "; ")).
		fix("run gdn join on each of those nodes, or add the entries to its GUARDYN_ALLOWED_ORIGINS or GUARDYN_ALLOWED_FILES"), gaps != nil
}

func faultOf(n client.Node) string {
	switch presence := describe.Presence(n); {
	case presence == nodeproto.NotStarted:
		return presence.Phrase()
	case !presence.InContact():
		return presence.Phrase() + ", and was last seen at " + n.LastSeen.UTC().Format(time.RFC3339)
	case n.Duplicated:
		return "runs more than once with the same token"
	case n.Ahead != nil:
		return "is ahead of the database"
	case n.LastError != nil:
		return "reports " + describe.LastError(n)
	}
	return ""
}

func checkAccount(a *client.ACMEAccount) Step {
	switch {
	case a == nil:
		return Skipped.saying("ACME is not enabled; set GUARDYN_ACME_EMAIL for automatic certificates").optional()
	case a.Error != "":
		return Failed.saying("cannot order certificates at %s: %s", a.Directory, a.Error).
			fix("check the GUARDYN_ACME_ variables, and that the control plane can reach the CA")
	case a.URL == "":
		return OK.saying("%s responds; the first order will register an account", a.Directory)
	}
	return OK.saying("the CA knows the account %s", a.URL)
}
