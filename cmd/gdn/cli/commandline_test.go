package cli

import (
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
)

func TestSafeCommandRepeatsTheArguments(t *testing.T) {
	for _, tt := range []struct {
		name string
		args []string
		want string
	}{
		{"quotes", []string{"apply", "-m", "it's $HOME; ok"}, `gdn apply -m 'it'\''s $HOME; ok' --accept=1`},
		{"empty word", []string{"apply", "-m", ""}, `gdn apply -m '' --accept=1`},
		{"control characters", []string{"apply", "-m", "a\n\x1b'"}, `gdn apply -m $'a\012\033\047' --accept=1`},
		{"earlier consent", []string{"apply", "--accept", "3f9a2c1b:5%"}, "gdn apply --accept 3f9a2c1b:5% --accept=1"},
		{"password", []string{"--api-url=https://me:secret@example.com", "undo"}, "gdn --api-url https://example.com undo --accept=1"},
		{"other methods", []string{"apply", "--direct", "--confirm-window", "0", "--accept-impact", "--soak=1s"}, "gdn apply --soak=1s --accept=1"},
		{"a window", []string{"apply", "--confirm-window", "5m"}, "gdn apply --confirm-window 5m --accept=1"},
		{"method of a rollback", []string{"rollback", "v3", "--direct"}, "gdn rollback v3 --direct --accept=1"},
		{"values like flags", []string{"apply", "-vm", "--direct", "--override", "--"}, "gdn apply -vm --direct --override -- --accept=1"},
		{"end of flags", []string{"record", "add", "--publish", "--", "a.example", "x", "TXT", "-y"}, "gdn record add --publish --accept=1 -- a.example x TXT -y"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			a := newApp(cmdutil.Invocation{Args: tt.args})
			cmd, rest, err := a.root().Find(tt.args)
			if err != nil {
				t.Fatal(err)
			}
			if err := cmd.ParseFlags(rest); err != nil {
				t.Fatal(err)
			}
			a.Command = cmd
			if got := a.SafeCommand("--accept=1"); got != tt.want {
				t.Errorf("got  %s\nwant %s", got, tt.want)
			}
		})
	}
}

func TestHelpListsAdvancedPartsLast(t *testing.T) {
	for _, tt := range []struct{ command, heading, everyday, advanced string }{
		{"--help", "Advanced publishing", "\n  undo ", "\n  rollback "},
		{"apply --help", "Advanced Flags:", "  --accept ID", "  --accept-rolled-back"},
		{"help rollback", "Advanced Flags:", "  --safe ", "  --stages "},
		{"record set --help", "Advanced Flags:", "  --accept ID", "  --accept-disruption"},
	} {
		_, help, _ := run(nil, strings.Fields(tt.command)...)
		first, last, _ := strings.Cut(help, tt.heading)
		if !strings.Contains(first, tt.everyday) || strings.Contains(first, tt.advanced) || !strings.Contains(last, tt.advanced) {
			t.Errorf("gdn %s:\n%s", tt.command, help)
		}
	}
}
