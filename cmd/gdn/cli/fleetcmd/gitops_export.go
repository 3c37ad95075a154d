package fleetcmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/klauspost/compress/snappy"
	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/publishcmd"
	"github.com/guardyn-edge/guardyn/internal/text/strictyaml"
	"github.com/guardyn-edge/guardyn/internal/text/textfile"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
)

func (a *Commands) ExportAllCommand() *cobra.Command {
	var dir string
	var version uint64
	cmd := &cobra.Command{
		Use:   "export [ZONE...] -o DIR",
		Short: "Export zones as YAML files for gdn sync",
		Long: `Export the named zones, or all zones in the workspace, as one YAML file each for gdn sync.

Each file contains the zone's sites, records, rulesets, lists, pools, load balancers, cache policy, TLS
hosts, functions and settings. Function modules are written to DIR/modules and named by their
BLAKE3-256 hash. The output is deterministic, and unchanged files are not rewritten. A file with
comments is first copied to NAME.yaml.orig.

On a server that is only a node, the command exports what that node serves, without a control plane.`,
		Example: `  gdn export -o zones
  gdn export example.com -o zones`,
		Args: cmdutil.Args(0, -1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if dir == "" {
				return cmdutil.Usagef(cmd, "%s needs -o DIR", cmd.CommandPath())
			}
			if home, found := a.OnlyNode(); found && version == 0 {
				return a.exportFromNode(cmd.Context(), home, args, dir)
			}
			c, err := a.Client()
			if err != nil {
				return err
			}
			return a.exportZones(cmd.Context(), c, args, dir, version)
		},
	}
	cmdutil.VersionFlag(cmd, &version, "export published version `N` instead of the saved configuration")
	cmd.Flags().StringVarP(&dir, "output", "o", "", "output `DIR`, created if it does not exist")
	return cmd
}

func (a *Commands) exportZones(ctx context.Context, c *client.Client, zones []string, dir string, version uint64) error {
	// Formatting allocates so fast that the heap overshoots its goal during each collection.
	// A user's own setting wins.
	if os.Getenv("GOGC") == "" {
		defer debug.SetGCPercent(debug.SetGCPercent(70))
	}
	out := &zoneExport{dir: dir, files: map[string][]byte{}}
	add := func(z *gitops.Zone) error {
		if err := markPausesOfSyncs(ctx, c, z); err != nil {
			return fmt.Errorf("zone %s: %w", z.Name, err)
		}
		return a.addZone(out, z)
	}
	var err error
	if version == 0 {
		err = eachSavedZone(ctx, c, zones, add)
	} else {
		err = a.eachPublishedZone(ctx, c, zones, version, add)
	}
	if err != nil {
		return err
	}
	return a.writeExport(out)
}

// eachSavedZone visits the zones with the given names or IDs. Without any, it visits all.
func eachSavedZone(ctx context.Context, c *client.Client, refs []string, visit func(*gitops.Zone) error) error {
	if slices.Contains(refs, "") { // as from an unset variable, which must not select every zone
		return errors.New("the name of a zone is empty")
	}
	if len(refs) == 0 {
		refs = []string{""}
	}
	for _, ref := range refs {
		for z, err := range publishcmd.SavedZones(ctx, c, ref) {
			if err != nil && ref != "" {
				err = fmt.Errorf("zone %s: %w", ref, err)
			}
			if err != nil {
				return err
			}
			if err := visit(z); err != nil {
				return err
			}
		}
	}
	return nil
}

// eachPublishedZone visits the named zones of a version. Without names, it visits all.
func (a *Commands) eachPublishedZone(ctx context.Context, c *client.Client, names []string, version uint64, visit func(*gitops.Zone) error) error {
	if len(names) == 0 {
		published, err := c.VersionZones(ctx, version)
		if err != nil {
			return err
		}
		names = published.Zones
	}
	for _, name := range names {
		z, err := a.ReadZoneAt(ctx, c, name, version)
		if err != nil {
			return fmt.Errorf("zone %s: %w", name, err)
		}
		if err := visit(z); err != nil {
			return err
		}
	}
	return nil
}

// zoneExport holds the files of an export, so that none is written before every zone is read. It keeps
// their compressed text, which is much smaller than the decoded zones.
type zoneExport struct {
	dir   string
	files map[string][]byte
	order []string // in which to write the files
	zones int
}

func (a *Commands) addZone(out *zoneExport, state *gitops.Zone) error {
	path := zoneFileName(state.Name.String())
	if _, twice := out.files[path]; twice {
		return nil
	}
	if existing, err := textfile.ReadFile(filepath.Join(out.dir, path), publishcmd.MaxZoneYAML); err == nil {
		state.IgnoreLike(existing)
	}
	a.noteExportedPauses(state)
	text, modules, err := formatZone(state)
	if err != nil {
		return err
	}
	out.files[path] = compress([]byte(text))
	for module, data := range modules {
		if _, there := out.files[module]; !there {
			out.files[module] = compress(data)
			out.order = append(out.order, module)
		}
	}
	// Write the zone file after the modules that it references.
	out.order = append(out.order, path)
	out.zones++
	return nil
}

// compress copies the result, because the encoder's buffer is as large as its input.
func compress(data []byte) []byte { return bytes.Clone(snappy.Encode(nil, data)) }

func (a *Commands) writeExport(out *zoneExport) error {
	dir, files := out.dir, out.files
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	if err := checkSharedFiles(dir, files); err != nil {
		return err
	}
	written := 0
	for _, path := range out.order {
		data, err := snappy.Decode(nil, files[path])
		if err != nil {
			return err
		}
		if err := a.keepComments(filepath.Join(dir, path), data); err != nil {
			return err
		}
		changed, err := writeChanged(filepath.Join(dir, path), data)
		if err != nil {
			return err
		}
		if changed {
			written++
		}
	}
	a.Printf("%s in %s, %s written\n", cmdutil.Count(out.zones, "zone"), dir, cmdutil.Count(written, "file"))
	return a.noteStrangers(dir, files)
}

// checkSharedFiles refuses to overwrite a file with several zones, or to write one of them again.
func checkSharedFiles(dir string, files map[string][]byte) (refusal error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	// Other unreadable files are skipped here, because gdn sync reports them.
	_ = publishcmd.ZoneFiles(root, ".", true, func(name string) error {
		data, _ := publishcmd.ReadInRoot(root, name, publishcmd.MaxZoneYAML, textfile.Read)
		if err := textfile.Check(data); err != nil && files[name] != nil { // it may hold several zones, or say what to ignore
			refusal = fmt.Errorf("%s: %w; nothing was written", filepath.Join(dir, name), err)
			return refusal
		}
		documents := slices.Collect(strictyaml.Split(data))
		isExported := func(s strictyaml.Source) bool { return files[zoneFileName(gitops.NameIn(s).String())] != nil }
		if len(documents) > 1 && (files[name] != nil || slices.ContainsFunc(documents, isExported)) {
			refusal = cmdutil.Hint(fmt.Errorf("%s holds several zones, which the export would overwrite or repeat; nothing was written", filepath.Join(dir, name)),
				"export to another directory, and copy what you need")
		}
		return refusal
	})
	return refusal
}

// keepComments copies a zone file that is about to be replaced by next, if it has comments. An export
// cannot reproduce them.
func (a *Commands) keepComments(path string, next []byte) error {
	if filepath.Ext(path) != ".yaml" {
		return nil
	}
	old, err := os.ReadFile(path)
	if err != nil || bytes.Equal(old, next) || !strictyaml.HasComments(old) {
		return nil // writing the file reports any problem with its path
	}
	if _, err := writeChanged(path+".orig", old); err != nil {
		return err
	}
	a.Notef("warning: the comments of %s are not in the export; copy them back from %[1]s.orig\n", path)
	return nil
}

// formatZone returns a zone's YAML and the modules that it references, keyed by path.
func formatZone(z *gitops.Zone) (text string, modules map[string][]byte, err error) {
	modules = map[string][]byte{}
	document, err := z.Export(modules)
	if err != nil {
		return "", nil, err
	}
	text, err = cmdutil.FormatYAML(document)
	return text, modules, err
}

// noteStrangers warns about other zone files in dir, because a sync could recreate their zones.
func (a *Commands) noteStrangers(dir string, files map[string][]byte) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	// The files are written, so a subdirectory that cannot be read is no reason to fail.
	_ = publishcmd.ZoneFiles(root, ".", true, func(name string) error {
		if _, mine := files[name]; mine {
			return nil
		}
		path, base := filepath.Join(dir, name), filepath.Base(name)
		if _, sameZone := files[base]; sameZone {
			a.Notef("warning: gdn sync will read both %s and %s; move the exported file in its place, and keep its ignore patterns\n",
				path, filepath.Join(dir, base))
		} else if base == name {
			a.Notef("note: %s is not part of this export, but gdn sync will read it too\n", path)
		}
		return nil
	})
	return nil
}

// zoneFileName returns a zone's file name. It replaces slashes (RFC 2317) with tildes, which zone
// names cannot contain.
func zoneFileName(zone string) string { return strings.ReplaceAll(zone, "/", "~") + ".yaml" }

// writeChanged writes a file atomically, unless it already has the given content.
func writeChanged(path string, data []byte) (changed bool, err error) {
	if old, err := os.ReadFile(path); err == nil && bytes.Equal(old, data) {
		return false, nil
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return false, err
	}
	f, err := os.CreateTemp(filepath.Dir(path), ".gdn-export-*")
	if err != nil {
		return false, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.Remove(f.Name()))
		}
	}()
	_, err = f.Write(data)
	err = errors.Join(err, f.Chmod(0o644), f.Close())
	if err != nil {
		return false, err
	}
	return true, os.Rename(f.Name(), path)
}
