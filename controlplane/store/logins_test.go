package store_test

import (
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/store"
)

// releasedAccounts has an account in each state that existed before logins did. Its links and codes are
// stored by name.
const releasedAccounts = `
INSERT INTO edge.workspace (id, name, plan, created_at) VALUES ('shop', 'Shop', 'standard', :now), ('blog', 'Blog', 'standard', :now);
INSERT INTO edge.app_user (id, email, operator, confined, created_at) VALUES
	('operator', 'operator@example.com', TRUE, FALSE, :now), ('free', 'free@example.com', FALSE, FALSE, :now),
	('enrolled', 'enrolled@example.com', FALSE, TRUE, :now), ('locked', 'locked@example.com', FALSE, TRUE, :now),
	('unlocked', 'unlocked@example.com', FALSE, TRUE, :now), ('promoted', 'promoted@example.com', TRUE, TRUE, :now),
	('coded', 'coded@example.com', FALSE, TRUE, :now), ('linked', 'linked@example.com', FALSE, FALSE, :now),
	('removed', 'removed@example.com', FALSE, FALSE, :now), ('readded', 'readded@example.com', FALSE, TRUE, :now);
INSERT INTO edge.membership (user_id, workspace_id, role, unlocked) VALUES
	('free', 'shop', 'admin', FALSE), ('free', 'blog', 'viewer', FALSE), ('enrolled', 'shop', 'editor', TRUE),
	('locked', 'shop', 'editor', TRUE), ('locked', 'blog', 'admin', FALSE), ('unlocked', 'shop', 'editor', TRUE), ('unlocked', 'blog', 'viewer', TRUE),
	('promoted', 'shop', 'viewer', TRUE), ('coded', 'shop', 'viewer', TRUE), ('linked', 'shop', 'editor', FALSE), ('readded', 'shop', 'admin', FALSE);
INSERT INTO edge.invitation (user_id, workspace_id, role, invited_by, invited_at) VALUES
	('enrolled', 'shop', 'editor', 'free@example.com', :now), ('locked', 'shop', 'editor', 'free@example.com', :now),
	('linked', 'shop', 'editor', 'free@example.com', :now), ('coded', 'blog', 'editor', 'locked@example.com', :now);
INSERT INTO edge.passkey (id, user_id, name, host, credential, created_at)
	SELECT id, id, 'Laptop', 'localhost', '{}', :now FROM edge.app_user WHERE id <> 'linked'`

func TestReleasedAccountsKeepExactlyTheirAccess(t *testing.T) {
	for _, d := range databases {
		t.Run(d.name, func(t *testing.T) {
			ctx := t.Context()
			link, session := strings.Repeat("l", 43)+"_p", strings.Repeat("s", 43)+"_p"
			sessions := migratedAccounts(t, d.url(t), d.raw, link, session)
			rights := func(secret string, err error) string {
				if err != nil {
					return "refused"
				}
				p := must(sessions.Authenticate(ctx, secret))
				text := fmt.Sprint("operator=", p.Operator)
				for _, w := range must(sessions.Workspaces(ctx, p)) {
					must(0, sessions.SwitchWorkspace(ctx, secret, w.ID))
					text += fmt.Sprint(" ", w.Name, "=", must(sessions.Authenticate(ctx, secret)).Role)
				}
				return text
			}
			signIn := func(user string) (string, error) {
				return sessions.SignInPasskey(ctx, access.Assertion{
					PasskeyID: user, Challenge: must(sessions.Challenge(ctx, "browser")), Browser: "browser",
					Verify: func(k access.Passkey) (string, error) { return k.Credential, nil },
				})
			}
			got := map[string]string{"session": rights(session, nil), "link": rights(sessions.RedeemLink(ctx, link, ""))}
			for user := range strings.FieldsSeq("operator free enrolled locked unlocked promoted coded removed readded") {
				got[user] = rights(signIn(user))
			}
			coded := must(signIn("coded"))
			_, err := sessions.AcceptInvitation(ctx, coded, "code", "")
			got["code"] = rights(coded, err)
			for name, want := range map[string]string{
				"operator": "operator=true", "free": "operator=false Blog=viewer Shop=admin", "enrolled": "operator=false Shop=editor",
				"locked": "operator=false Shop=editor", "session": "operator=false Shop=editor", "unlocked": "operator=false Blog=viewer Shop=editor",
				"promoted": "operator=false Shop=viewer", "coded": "operator=false Shop=viewer", "code": "operator=false Blog=editor Shop=viewer",
				"link": "operator=false Shop=editor", "removed": "refused", "readded": "refused",
			} {
				if got[name] != want {
					t.Errorf("%s: got %s, want %s", name, got[name], want)
				}
			}
		})
	}
}

// migratedAccounts stores releasedAccounts with an unused link and a session, and upgrades the database.
func migratedAccounts(t *testing.T, url string, connect func(testing.TB, string) *sql.DB, link, session string) *access.Sessions {
	const beforeLogins = 41
	ctx := t.Context()
	old := must(store.OpenAt(ctx, url, beforeLogins))
	dialect := strings.NewReplacer(":now", "now()", ":later", "now() + interval '1 hour'")
	if strings.HasPrefix(url, "sqlite") {
		dialect = strings.NewReplacer("edge.", "", ":now", "1", ":later", fmt.Sprint(time.Now().Add(time.Hour).UnixMicro()))
	}
	raw := connect(t, url)
	run := func(statement string, secrets ...string) {
		var hashes []any
		for _, secret := range secrets {
			hash := access.HashSecret(secret)
			hashes = append(hashes, hash[:])
		}
		must(raw.ExecContext(ctx, dialect.Replace(statement), hashes...))
	}
	for statement := range strings.SplitSeq(releasedAccounts, ";") {
		run(statement)
	}
	run(`UPDATE edge.invitation SET code = $1 WHERE user_id = 'coded'`, "code")
	run(`INSERT INTO edge.session (hash, link, personal, user_id, workspace_id, issuer_id, expires_at)
		VALUES ($1, TRUE, TRUE, 'linked', 'shop', 'free', :later), ($2, FALSE, TRUE, 'locked', 'shop', NULL, :later)`, link, session)
	must(0, errors.Join(old.Close(), store.Migrate(ctx, url)))
	return planeOn(t, open(t, url)).Access().Sessions
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
