package cli

import (
	"fmt"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host"
	"github.com/guardyn-edge/guardyn/snapshot"
)

func versionLine() string {
	return fmt.Sprintf("gdn %s (%s, %s/%s, snapshot format %d)", host.Version(), runtime.Version(), runtime.GOOS, runtime.GOARCH, snapshot.Format)
}

func (a *app) versionCommand() *cobra.Command {
	return a.JSONFlag(&cobra.Command{
		Use:   "version",
		Short: "Print the version of this build",
		Args:  cmdutil.Args(0, 0),
		RunE: func(*cobra.Command, []string) error {
			v := struct {
				Version        string `json:"version"`
				Revision       string `json:"revision,omitempty"`
				Go             string `json:"go"`
				Platform       string `json:"platform"`
				SnapshotFormat int    `json:"snapshot_format"`
			}{host.Version(), "", runtime.Version(), runtime.GOOS + "/" + runtime.GOARCH, snapshot.Format}
			if info, ok := debug.ReadBuildInfo(); ok {
				for _, s := range info.Settings {
					if s.Key == "vcs.revision" {
						v.Revision = s.Value
					}
				}
			}
			if a.JSON {
				return a.PrintJSON(v)
			}
			a.Printf("%s\n", versionLine())
			return nil
		},
	})
}
