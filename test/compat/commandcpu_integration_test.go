//go:build integration

package compat

import (
	"fmt"
	"strings"
	"testing"
)

// BenchmarkCommandCPU shows how the CPU time of common commands grows with the zones that they do not
// touch. The two fleets take turns, so that a change in the machine's speed affects them alike. It
// ignores b.N.
func BenchmarkCommandCPU(b *testing.B) {
	const rounds = 10
	small, large := newCostFleet(b, current(b), 5_000), newCostFleet(b, current(b), 50_000)
	for _, c := range []struct{ name, prepare, command string }{
		{"apply", "record add ZONE applied A 192.0.2.1", "apply --safe --zone ZONE"},
		{"undo", "record add ZONE undone A 192.0.2.1 --publish --wait", "undo CHANGE"},
		{"publish", "", "record add ZONE published A 192.0.2.1 --publish --wait"},
		{"zone-status", "", "status ZONE"},
		{"status", "record add ZONE saved A 192.0.2.1", "status"},
	} {
		totals := map[*costFleet]costs{small: {}, large: {}}
		for round := range rounds {
			inZone := strings.NewReplacer("ZONE", fmt.Sprintf("zone%d.example", round+1))
			for f, total := range totals {
				command := inZone.Replace(c.command)
				if c.prepare != "" {
					_, id, _ := strings.Cut(f.run(inZone.Replace(c.prepare)), "to undo it: gdn undo ")
					id, _, _ = strings.Cut(id, "\n")
					command = strings.Replace(command, "CHANGE", id, 1)
				}
				f.measureCommand(command, total)
			}
		}
		b.Run(c.name, func(b *testing.B) {
			b.ReportMetric(0, "ns/op")
			for part, ms := range totals[large] {
				b.ReportMetric(totals[small][part]/rounds, part+"-5000-ms")
				b.ReportMetric(ms/rounds, part+"-50000-ms")
				b.ReportMetric(ms/totals[small][part], part+"-growth")
			}
		})
	}
}

// measureCommand adds to total the CPU time of a command in the database, and in all processes.
func (f *costFleet) measureCommand(args string, total costs) {
	database := f.databaseCPU()
	servers := f.cpu(f.control) + f.cpu(f.node)
	cmd := f.command(f.b.Context(), args)
	_, err := output(cmd)
	check(f.b, err)
	servers = f.cpu(f.control) + f.cpu(f.node) - servers
	database = f.databaseCPU() - database
	cli := cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	total["database"] += database
	total["all"] += database + servers + cli.Seconds()*1000
}
