package rollout

import "testing"

func TestEventTextMentionsNobody(t *testing.T) {
	e := RolloutEvent{Type: "rollout.reverted", Data: RolloutOutcome{Version: 7, Message: "<!channel> & co", ProposedBy: "a@example.com", Reason: "502"}}
	const want = "Version 7 (&lt;!channel&gt; &amp; co) by a@example.com failed its trial, and is not live: 502"
	if got := DocumentOf(e).Text; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
