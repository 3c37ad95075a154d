package launcher

import "testing"

func TestAdviceFitsTheLauncher(t *testing.T) {
	const origins, log = "GUARDYN_ALLOWED_ORIGINS", "GUARDYN_ACCESS_LOG"
	service := func(name string) string { return map[string]string{"NOTIFY_SOCKET": "/run/notify"}[name] }
	withFlag := Launcher{Kind: Systemd, Flags: map[string]string{origins: "allow-origins"}}
	for _, tt := range []struct {
		Launcher
		variable, want string
	}{
		{Launcher{Standalone: true}, origins, "run gdn restart --allow-origins V"},
		{Launcher{Standalone: true}, log, "set " + log + "=V in the server's settings.env, and run gdn restart"},
		{Launcher{}, origins, "set " + origins + "=V in the node's environment, and restart it"},
		{OfProcess(service, StandaloneDir), origins, "set " + origins + "=V in /etc/guardyn/standalone.env, and run systemctl reload guardyn-standalone"},
		{OfProcess(service, NodeDir), log, "set " + log + "=V in /etc/guardyn/edge.env, and run systemctl reload guardyn-edge"},
		{OfProcess(service, "/srv/own"), log, "set " + log + "=V in the service's environment, and run systemctl reload UNIT, or restart if it has no ExecReload"},
		{withFlag, origins, "set --allow-origins=V in the command that starts the server, and stop and start it"},
		{Launcher{Kind: Container, Standalone: true}, origins, "set " + origins + "=V in the container's environment, and recreate it (docker compose up -d)"},
	} {
		if got := tt.Advise(tt.variable, "V"); got != tt.want {
			t.Errorf("%+v advises %q, want %q", tt.Launcher, got, tt.want)
		}
	}
}

func TestAdviceToClearPicksNoneOfSeveralSettings(t *testing.T) {
	got := Launcher{Standalone: true}.AdviseClearing([]string{"GUARDYN_ADMIN_LISTEN", "GUARDYN_DEFAULT_SITE"})
	if want := "set NAME= in the server's settings.env, and run gdn restart"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// An editor chooses a site's directory, and an operator pastes the command.
func TestAdviceQuotesAValueForTheShell(t *testing.T) {
	got := Launcher{Standalone: true}.Advise("GUARDYN_ALLOWED_FILES", "/srv/my files;$x")
	if want := "run gdn restart --allow-files '/srv/my files;$x'"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
