package cli

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/host/datadir"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/host/restart"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/host/standalone"
	"github.com/guardyn-edge/guardyn/internal/sys/localhost"
)

const defaultDataDir = "./guardyn"

// standaloneDir returns the absolute data directory for --data. It avoids creating an empty server
// when a command is repeated in another working directory.
func (a *app) standaloneDir(data string, given bool) (string, error) {
	dir, err := filepath.Abs(data)
	if err != nil || datadir.Exists(dir) || given && filepath.IsAbs(data) {
		return dir, err
	}
	known := a.knownStandalone()
	_, err = os.Stat(dir)
	switch {
	case known == "" && a.Getenv(restart.EnvHandover) != "":
		return "", hint(fmt.Errorf("%s holds no standalone server", dir), "stop the server, and start it with an absolute --data")
	case known == "", given && (err == nil || filepath.Base(known) != filepath.Base(dir)):
		return dir, nil
	case given || known == standalone.SystemDir: // the packaged server runs as its own user
		return "", hint(fmt.Errorf("%s holds no standalone server, but %s does", dir, known),
			"pass --data %s to start that one, or --data %s to create another", known, dir)
	}
	return known, nil
}

// knownStandalone returns the data directory of a server that was started earlier, or "".
func (a *app) knownStandalone() string {
	names := []string{a.context}
	if saved, err := a.readContexts(); err == nil { // saveStandaloneContext reports the error
		if a.context == "" {
			names = []string{"standalone", saved.Current}
		}
		for _, name := range names {
			if dir := saved.Contexts[name].Data; dir != "" && datadir.Exists(dir) {
				return dir
			}
		}
	}
	if a.context == "" && hasStandalone(standalone.SystemDir) {
		return standalone.SystemDir
	}
	return ""
}

// givenSettings returns the settings that the flags and variables set or clear.
func (a *app) givenSettings(cmd *cobra.Command) map[string]string {
	given := map[string]string{}
	for _, name := range serverEnviron() {
		if value, ok := a.lookup(name); ok {
			given[name] = value
		}
	}
	for _, f := range standaloneFlags {
		if flag := cmd.Flag(f.name); flag.Changed {
			given[f.variable] = flag.Value.String()
		}
	}
	return given
}

// loadSettings sets the command's variables from the given settings, the saved ones and the
// defaults, in that order of precedence. Call save once the server has started, so that a setting
// that prevents a start is not remembered.
func (a *app) loadSettings(dir string, given map[string]string) (save func(), err error) {
	settings, err := standalone.ReadSettings(dir, serverEnviron())
	if err != nil {
		return nil, err
	}
	workDir, err := os.Getwd()
	if err != nil {
		workDir = dir // an absolute --data needs no working directory
	}
	log, old := a.logger(), settings.Values()
	changed := settings.Update(given, workDir)
	values := settings.Values()
	remembered := slices.DeleteFunc(slices.Sorted(maps.Keys(values)), func(name string) bool { return given[name] != "" })
	if len(remembered) > 0 {
		log.Info("using saved settings", "file", settings.Path(), "names", strings.Join(remembered, ","))
	}
	for name, value := range values {
		a.setenv(name, value)
	}
	flags, variables := map[string]string{}, map[string]string{} // by variable, and by flag
	for _, f := range standaloneFlags {
		a.setenv(f.variable, cmp.Or(values[f.variable], localhost.Default(f.fallback)))
		flags[f.variable], variables[f.name] = f.name, f.variable
	}
	if values[envAPIHost] != "" && values[envListen] == "" {
		a.setenv(envListen, publicAPIListen)
	}
	return func() {
		if err := settings.Save(); err != nil {
			log.Warn("cannot save the settings; repeat the flags and variables at the next start", "file", settings.Path(), "error", err)
			return
		}
		for _, name := range changed {
			switch {
			case values[name] == "":
				log.Info("setting cleared", "name", name)
			case flags[name] == "": // only a flag's value is certain not to be a secret
				log.Info("setting saved", "name", name)
			default:
				log.Info("setting saved", "name", name, "value", values[name], "previous", old[name])
			}
		}
		a.warnUnsavedFlags(dir, func(flag string) bool {
			_, ok := given[variables[flag]]
			return ok || values[variables[flag]] != ""
		})
	}, nil
}

func (a *app) warnUnsavedFlags(dir string, known func(flag string) bool) {
	unsaved, err := standalone.UnsavedFlags(dir, known)
	for _, name := range unsaved {
		a.notef("warning: an earlier start used --%s, which is now omitted and no longer applies; "+
			"start with it once more to save it, or pass --%s= once to accept the default\n", name, name)
	}
	if err != nil {
		a.notef("warning: cannot update the list of earlier flags: %s\n", err.Error())
	}
}
