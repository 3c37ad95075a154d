package zonecmd

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/publishcmd"
	"github.com/guardyn-edge/guardyn/test/support/testtext"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestReadList(t *testing.T) {
	read := func(data []byte) (l zone.List, err error) {
		err = (&Commands{Publisher: &publishcmd.Publisher{Invocation: &cmdutil.Invocation{Env: cmdutil.Env{Stdin: bytes.NewReader(data)}}}}).readList("-", &l)
		return l, err
	}
	for _, text := range []string{
		"; Updated: today\n2001:db8:: # one\n\n\t203.0.113.0/25;two",
		"# note\nkind: ip\nitems: ['2001:db8::', 203.0.113.0/25]\n",
		`{"kind":"ip","items":["2001:db8::","203.0.113.0\/25"]}`,
	} {
		for name, data := range testtext.Encodings(text) {
			if l, err := read(data); err != nil || fmt.Sprint(l) != "{ip [2001:db8:: 203.0.113.0/25]}" {
				t.Errorf("%q, %s: got %v, %v", text, name, l, err)
			}
		}
	}
	for text, want := range map[string]string{"; none\n": "empty", "::1\n\n203.0.113.256\n": "input:3:", "<html>\n": "input:1:"} {
		if _, err := read([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}
