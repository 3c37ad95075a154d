package model

import "testing"

func TestWhoIsAColleague(t *testing.T) {
	const ann = "ann@example.com"
	cli := Credential{User: ann, Token: "1"}
	console := Credential{User: ann, Session: true}
	pipeline := Credential{User: ann, Token: "2", Scoped: true}
	for _, c := range []struct {
		name string
		a, b Credential
		want bool
	}{
		{"the same token", pipeline, pipeline, false},
		{"the console and the CLI", console, cli, false},
		{"a session from another token", Credential{User: ann, Token: "3", Session: true}, cli, false},
		{"an earlier release's draft", Credential{User: ann}, pipeline, false},
		{"another user's earlier draft", Credential{User: "bob@example.com"}, cli, true},
		{"another user's session", Credential{User: "bob@example.com", Session: true}, console, true},
		{"two tokens", Credential{User: ann, Token: "3"}, cli, true},
		{"the console and a pipeline", console, pipeline, true},
	} {
		if got, reversed := c.a.IsColleagueOf(c.b), c.b.IsColleagueOf(c.a); got != c.want || reversed != c.want {
			t.Errorf("%s: got %t and %t, want %t", c.name, got, reversed, c.want)
		}
	}
}
