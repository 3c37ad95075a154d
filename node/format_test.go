package node_test

import (
	"encoding/hex"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/zeebo/blake3"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/internal/sys/durable"
	"github.com/guardyn-edge/guardyn/node"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/seal"
)

// withSum is a state file.
func withSum(text string) []byte {
	sum := blake3.Sum256([]byte(text))
	return []byte(text + "\n" + hex.EncodeToString(sum[:]) + "\n")
}

func TestStateOfEveryFormatIsRead(t *testing.T) {
	for _, format := range []string{`"format":1`, `"format":2`, `"format":3,"no_downgrade":true`, `"format":4`} {
		inBubble(t, func(t *testing.T) {
			s, dir := testSigner(1), t.TempDir()
			run(t, dir, s.trust(), &host{}, &source{answers: []answer{offers(s, s.artefact(1, 1))}})
			path := filepath.Join(dir, "state.json")
			read := func() string {
				raw, err := os.ReadFile(path)
				if err != nil {
					t.Fatal(err)
				}
				text, _, _ := strings.Cut(string(raw), "\n")
				return text
			}
			stored := strings.Replace(read(), `"format":4`, format, 1)
			if err := os.WriteFile(path, withSum(stored), 0o600); err != nil {
				t.Fatal(err)
			}
			h := &host{}
			run(t, dir, s.trust(), h, &source{answers: []answer{offers(s, s.artefact(2, 2))}})
			if got := h.versions(); !slices.Equal(got, []uint64{1, 2}) {
				t.Errorf("%s: served %v", format, got)
			}
			if got := read(); !strings.Contains(got, `"format":4`) || strings.Contains(got, `"rebuilt":true`) {
				t.Errorf("%s: the next state is %s", format, got)
			}
		})
	}
}

func TestStateThatIsNotOfItsFormat(t *testing.T) {
	for _, row := range []struct{ name, text, says string }{
		{"newer", `{"format":5,"news":true}`, "node state has format 5, this build reads 4; run the newer build"},
		{"newer, without news", `{"format":5}`, "node state has format 5, this build reads 4; run the newer build"},
		{"none", `{"marks":{}}`, "cannot be read: invalid content for format 0"},
		{"rollouts in the old format", `{"format":1,"trial":"trial-1-2"}`, "cannot be read: invalid content for format 1"},
	} {
		t.Run(row.name, func(t *testing.T) {
			path := t.TempDir()
			if err := os.WriteFile(filepath.Join(path, "state.json"), withSum(row.text), 0o600); err != nil {
				t.Fatal(err)
			}
			d, err := durable.Open(path)
			if err != nil {
				t.Fatal(err)
			}
			defer d.Close()
			_, err = node.New(node.Config{Source: &source{}, Host: &host{}, Keys: testSigner(1).trust(), Dir: d})
			if err == nil || !strings.Contains(err.Error(), row.says) {
				t.Errorf("%v, want %q", err, row.says)
			}
		})
	}
}

// TestDamagedStateOnTrial: a state that is rebuilt while a trial goes on has the trial's mark, and boots what is confirmed.
func TestDamagedStateOnTrial(t *testing.T) {
	inCluster(t, 1, sealed, func(c *cluster, nodes []*member) {
		m := nodes[0]
		m.prober.set(false, "not yet")
		ro := c.propose(2, testWindow)
		c.onTrial(ro, m)
		m.stop()
		if err := os.WriteFile(filepath.Join(m.dir, "state.json"), []byte("garbage"), 0o600); err != nil {
			t.Fatal(err)
		}
		// Nothing below the trial's generation, and nothing provisional, is installed while there is no proof.
		old := c.made.activateFor(c.s, 9, ro.Generation-1, seal.KindApply, "", sealed.seal(c.s, 9))
		m.answers(func(p nodeproto.Poll) (nodeproto.Answer, error, bool) {
			if p.Nonce != "" {
				return nodeproto.Answer{Artefact: old, Freshness: c.s.fresh(p.Nonce, old)}, nil, true
			}
			return nodeproto.Answer{}, errAway, true
		})
		m.start()
		if got := m.host.versions(); !slices.Equal(got, []uint64{1}) {
			t.Fatalf("boots %v", got)
		}
		c.until("the older one is refused", func() bool {
			e := m.agent.Status().LastError
			return e != nil && e.Code == seal.CodeStaleGeneration
		})
		if s := m.saved(); s.Current != "slot-1-1" || s.Marks[c.s.key.ID()].Generation != ro.Generation {
			t.Errorf("remembers %+v", s)
		}
		m.answers(nil)
		c.ends(barrier.Reverted, "")
		c.serves(1, m)
		c.until("the next generation is installed", func() bool { return m.agent.Status().Generation == ro.Generation+1 })
	})
}
