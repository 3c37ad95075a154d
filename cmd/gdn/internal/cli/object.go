package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/config/kinds"
	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/zone"
)

// objects describes the commands for one kind of named zone object. T is the object type and S its
// listing type.
type objects[T, S any] struct {
	verb, short string
	kind        *kinds.Kind
	// read, if set, replaces readYAML. formats then describes the files that it accepts.
	read    func(path string, v *T) error
	formats string
	// flags, if set, adds flags to the set command, and returns a function that applies them to the file.
	flags func(set *cobra.Command) func(*T)
	// check, if set, validates a file before it is uploaded.
	check func(T) error
	// warnings, if set, returns the warnings in the response to a save.
	warnings func(T) []api.Problem
	// losses, if set, describes the parts of a saved object that its replacement lacks.
	losses func(was, now T) []string
	// size describes an object briefly, as in "3 items". summary does the same for a listing entry.
	size    func(T) string
	summary func(S) string
	// notes, if set, returns a function that describes an object's runtime state. It needs T = S.
	notes func(ctx context.Context, c *api.Client, zone string) func(name string, v S) string
}

func (k objects[T, S]) on(c *api.Client) client.Collection[T, S] {
	return client.Collection[T, S]{Client: c, Segment: k.kind.Segment()}
}

// rawObjects accesses the objects of any kind as JSON.
func rawObjects(c *api.Client, k *kinds.Kind) client.Collection[jsontext.Value, jsontext.Value] {
	return objects[jsontext.Value, jsontext.Value]{kind: k}.on(c)
}

// plainCommand builds the commands for a named kind whose API type is its stored type.
func plainCommand[T any](a *app, k kinds.Of[T], verb, short string) *cobra.Command {
	return objectCommand(a, objects[T, T]{verb: verb, short: short, kind: k.Kind, size: k.Describe, summary: k.Describe})
}

// absolute qualifies host with the zone name zoneRef. It returns host unchanged if zoneRef is an ID
// or either name is invalid, leaving validation to the control plane.
func absolute(zoneRef, host string) string {
	if _, err := zone.ParseID(zoneRef); err == nil {
		return host
	}
	apex, err := zone.ParseName(zoneRef)
	if err != nil {
		return host
	}
	name, err := zone.ParseNameIn(apex, host)
	if err != nil {
		return host
	}
	return name.String()
}

func objectCommand[T, S any](a *app, k objects[T, S]) *cobra.Command {
	if k.read == nil {
		k.read, k.formats = func(path string, v *T) error { return a.readYAML(path, v) }, "a YAML file"
	}
	arg := strings.ToUpper(string(k.kind.Naming))
	applyFlags := func(*T) {}
	var f changeFlags
	set := a.jsonFlag(&cobra.Command{
		Use:   "set ZONE " + arg + " FILE",
		Short: fmt.Sprintf("Create or replace a %s from %s (- is standard input)", k.kind.Noun, k.formats),
		Args:  args(3, 3),
		RunE: func(cmd *cobra.Command, args []string) error {
			var v T
			if err := k.read(args[2], &v); err != nil {
				return err
			}
			applyFlags(&v)
			c, err := a.client()
			if err != nil {
				return err
			}
			if k.check != nil {
				if err := k.check(v); err != nil {
					return err
				}
			}
			if a.now {
				return a.setNow(cmd.Context(), c, args[0], k.kind, args[1], v, f)
			}
			var was *T
			if k.losses != nil {
				was, _, _ = k.on(c).Get(cmd.Context(), args[0], args[1]) // it may be absent, or the token may only write
			}
			now, _, err := k.on(c).Put(cmd.Context(), args[0], args[1], v, api.WriteOptions{})
			if err != nil {
				return err
			}
			if was != nil && !a.json {
				for _, loss := range k.losses(*was, *now) {
					a.notef("warning: %s\n", loss)
				}
			}
			if k.warnings != nil {
				for _, w := range k.warnings(*now) {
					w.Zone = ""
					a.notef("warning: %s\n", w.String())
				}
			}
			if a.json {
				return a.printJSON(now)
			}
			name := args[1]
			if k.kind.Naming == kinds.ByHost {
				name = absolute(args[0], name)
			}
			a.printf("%s: %s %s has %s; %s\n", args[0], k.kind.Noun, name, k.size(*now), nextApply)
			return nil
		},
	})
	if k.flags != nil {
		applyFlags = k.flags(set)
	}
	read := func(ctx context.Context, c *api.Client, args []string) error { return k.print(ctx, a, c, args) }
	list := a.jsonFlag(a.apiCommand("list ZONE", fmt.Sprintf("List a zone's %ss", k.kind.Noun), 1, read))
	show := a.jsonFlag(a.apiCommand("show ZONE ["+arg+"]",
		fmt.Sprintf("Print a %s in the YAML format accepted by set, or list them all", k.kind.Noun), 1, read))
	show.Args = args(1, 2)
	remove := &cobra.Command{
		Use:   "rm ZONE " + arg,
		Short: "Remove a " + k.kind.Noun,
		Args:  args(2, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.client()
			if err != nil {
				return err
			}
			if a.now {
				op := client.Operation{Op: string(change.Delete), Kind: k.kind.ID, Name: args[1]}
				return a.publishNow(cmd.Context(), c, operationEdit(args[0], op), f)
			}
			if err := k.on(c).Delete(cmd.Context(), args[0], args[1], api.WriteOptions{}); err != nil {
				return err
			}
			a.printf("%s: removed %s %s; %s\n", args[0], k.kind.Noun, args[1], nextApply)
			return nil
		},
	}
	f.addNow(a, set)
	f.addNow(a, remove)
	return group(k.verb, k.short, set, list, show, remove)
}

// print lists the objects of the zone args[0], or prints the one named args[1].
func (k objects[T, S]) print(ctx context.Context, a *app, c *api.Client, args []string) error {
	note := func(string, S) string { return "" }
	if k.notes != nil && !a.json {
		note = k.notes(ctx, c, args[0])
	}
	if len(args) == 2 {
		v, _, err := k.on(c).Get(ctx, args[0], args[1])
		if err != nil {
			return err
		}
		if listed, ok := any(*v).(S); ok && note(args[1], listed) != "" {
			a.printf("# %s\n", note(args[1], listed))
		}
		return a.printObject(v)
	}
	all, err := objectLister[S](k.on(c).List).all(ctx, args[0])
	if err != nil {
		return err
	}
	t := &table{head: []string{strings.ToUpper(string(k.kind.Naming)), "HOLDS"}}
	for _, o := range all {
		summary := k.summary(o.Value)
		if text := note(o.Name, o.Value); text != "" {
			summary += ": " + text
		}
		t.row(o.Name, summary)
	}
	return a.printTable(t, all)
}

// printObject prints a value as YAML, or as JSON with --json.
func (a *app) printObject(v any) error {
	if a.json {
		return a.printJSON(v)
	}
	return a.printYAML(v)
}

// objectLister returns one page of a zone's objects of one kind.
type objectLister[S any] func(ctx context.Context, zone string, o api.PageOptions) (*api.Page[api.Object[S]], error)

func (list objectLister[S]) all(ctx context.Context, zone string) ([]api.Object[S], error) {
	return collect(ctx, 0, func(ctx context.Context, o api.PageOptions) (*api.Page[api.Object[S]], error) {
		return list(ctx, zone, o)
	})
}

// names lists the names of a zone's objects of one kind.
func names[S any](ctx context.Context, zone string, list objectLister[S]) ([]string, error) {
	all, err := list.all(ctx, zone)
	if err != nil {
		return nil, err
	}
	out := make([]string, len(all))
	for i, o := range all {
		out[i] = o.Name
	}
	return out, nil
}

func join(names []string) string { return strings.Join(names, ", ") }
