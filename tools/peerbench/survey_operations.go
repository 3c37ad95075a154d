package main

import (
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// The reads of the survey. Here and in its edits, ZONE and SITE stand for the main zone and one of its
// sites, ORIGIN for their origin, and # for a new number.
const (
	surveyRoutes = `/zones /zones/ZONE /zones/ZONE/status /zones/ZONE/records /zones/ZONE/record-sets/h1/A /zones/ZONE/pools
		/zones/ZONE/pool-status /zones/ZONE/lists /zones/ZONE/rulesets /zones/ZONE/tls-hosts /zones/ZONE/pending /zones/ZONE/versions
		/zones/ZONE/settings /sites /sites/SITE /sites/SITE/live /site-states /zone-states /config /config/plan /config/history /changes
		/timeline /audit /problems /quota/usage /members /nodes /whoami`
	surveyPages = `/ /zones /sites /all-zones /traffic /changes /history /audit /fleet /members /tokens /quotas /review /new/site
		/zones/ZONE/overview /zones/ZONE/sites/view?host=SITE /zones/ZONE/sites/edit?host=SITE /zones/ZONE/dns /zones/ZONE/rules
		/zones/ZONE/rules/edit?phase=custom /zones/ZONE/rules/list?name=banned /zones/ZONE/origins /zones/ZONE/tls /zones/ZONE/cache
		/zones/ZONE/events /zones/ZONE/traffic /zones/ZONE/history /zones/ZONE/pending /zones/ZONE/settings`
	surveyCommands = `version; site list; site show SITE; zone list; zone show ZONE; record list ZONE; tls list ZONE; plan; status
		status ZONE; history; history --zone ZONE; diff 1 2; export -o exported; zone export ZONE; sync -f zones --dry-run; doctor
		doctor SITE --resolver RESOLVER; events ZONE; audit; rules show ZONE custom; rules test ZONE --request request.yaml
		change list; origin wait http://RESOLVER --timeout 0`
)

func (in *installation) expand(text string) string {
	names := []string{"ZONE", plainZone, "SITE", surveySite, "ORIGIN", "http://" + in.origin, "RESOLVER", in.dns, "#", strconv.Itoa(in.next())}
	return strings.NewReplacer(names...).Replace(text)
}

func untimed(run func() (cost, error)) error {
	_, err := run()
	return err
}

// gdnLine returns the operation of a command. prepare may be nil.
func (in *installation) gdnLine(line string, prepare func() error) operation {
	return operation{name: "gdn " + line, prepare: prepare, run: func() (cost, error) {
		c, _, err := in.execute(nil, in.options.gdn, strings.Fields(in.expand(line))...)
		return c, err
	}}
}

// step returns a function that runs a command.
func (in *installation) step(line string) func() error {
	return func() error { return untimed(in.gdnLine(line, nil).run) }
}

func (in *installation) get(path string) operation {
	return operation{name: path, run: func() (cost, error) { return in.request(http.MethodGet, in.expand(path), "") }}
}

func (in *installation) changeSet() (cost, error) {
	const set = `{"operations": [{"op": "set", "name": "revision", "type": "TXT", "contents": ["#"]}]}`
	return in.request(http.MethodPost, in.expand("/v1/zones/ZONE/changes"), in.expand(set))
}

// labelled adds the situation in which operations run to their names.
func labelled(situation string, prepare func() error, ops ...operation) []operation {
	for i := range ops {
		ops[i].name, ops[i].prepare = situation+": "+ops[i].name, prepare
	}
	return ops
}

// operations returns the rows of the survey in order.
func (in *installation) operations() (ops []operation) {
	for path := range strings.FieldsSeq(surveyRoutes) {
		ops = append(ops, in.get("/v1"+path))
	}
	for path := range strings.FieldsSeq(surveyPages) {
		ops = append(ops, in.get("/console"+path))
	}
	for line := range strings.FieldsFuncSeq(surveyCommands, func(r rune) bool { return r == ';' || r == '\n' }) {
		ops = append(ops, in.gdnLine(strings.TrimSpace(line), nil))
	}
	// A later sync would need consent to undo the other edits.
	ops = append(ops, in.gdnLine("sync -f zones --now", in.writeZoneFile(0)))
	ops = append(ops, in.bulkEdits()...)
	ops = append(ops, in.edits()...)
	ops = append(ops, in.terraformRuns()...)
	ops = append(ops, in.backups()...)
	ops = append(ops, in.serverRows("control plane", &in.control, in.launchControl)...)
	return append(ops, in.serverRows("node", &in.node, in.launchReadyNode)...)
}

// backups has no restore for PostgreSQL, where that would need another database.
func (in *installation) backups() []operation {
	var file string
	run := func(database, verb string) (cost, error) {
		c, _, err := in.execute([]string{database}, in.options.gdn, verb, file)
		return c, err
	}
	backup := operation{name: "gdn backup", run: func() (cost, error) {
		file = in.expand("backup#")
		return run(in.database, "backup")
	}}
	if in.postgres != nil {
		return []operation{backup}
	}
	restore := operation{name: "gdn restore", prepare: func() error { return untimed(backup.run) }}
	restore.run = func() (cost, error) { return run("GUARDYN_DATABASE_URL=sqlite:"+file+".restored", "restore") }
	return []operation{backup, restore}
}

// serverRows measures the memory that a server has after the earlier rows, and then its start.
func (in *installation) serverRows(name string, server **process, launch func() error) []operation {
	memory := func() (cost, error) {
		resident, err := (*server).resident()
		return cost{resident: resident}, err
	}
	stop := func() error {
		(*server).stop()
		in.processes = slices.DeleteFunc(in.processes, func(p *process) bool { return p == *server })
		return nil
	}
	start := func() (cost, error) { return cost{}, launch() }
	return []operation{{name: name + ": resident memory", run: memory}, {name: name + ": start", prepare: stop, run: start}}
}

func (in *installation) edits() []operation {
	const addRecord, addSite = "record add ZONE d# A 192.0.2.1", "site add %s.ZONE --origin ORIGIN --no-tls --now"
	rules := "rules:\n" + in.rules(0)
	addRule := func() error {
		// The rules of earlier rounds stay, because removing a block needs consent.
		rules += in.expand("    - {expression: 'http.path == \"/new#\"', action: block}\n")
		return in.write("rules.yaml", rules)
	}
	addItem := func() error {
		return in.write("list.txt", strings.Join(in.items(), "\n")+fmt.Sprintf("\n198.51.100.%d\n", in.next()%256))
	}
	var change string
	undo := operation{name: "gdn undo CHANGE", run: func() (cost, error) { return in.gdnLine("undo "+change, nil).run() }}
	undo.prepare = func() (err error) {
		if err = in.step(addRecord + " --now")(); err == nil {
			change, err = in.lastChangeID()
		}
		return err
	}
	ops := []operation{
		{name: "POST /v1/zones/ZONE/changes", run: in.changeSet},
		in.gdnLine(addRecord+" --now", nil),
		undo,
		in.gdnLine("site set SITE --response-header X-Revision:# --now", nil),
		in.gdnLine(fmt.Sprintf(addSite, "n#"), nil),
		in.gdnLine("site rm gone.ZONE --now", in.step(fmt.Sprintf(addSite, "gone"))),
		in.gdnLine("rules set ZONE custom rules.yaml --now", addRule),
		in.gdnLine("list set ZONE banned list.txt --now", addItem),
		in.gdnLine("site set SITE --response-header X-Draft:#", nil),
		in.gdnLine(addRecord, nil),
	}
	return append(ops, labelled("draft", in.step(addRecord),
		in.gdnLine("plan", nil), in.gdnLine("status", nil), in.gdnLine("site list", nil), in.get("/console/review"), in.get("/console/sites"),
		in.gdnLine("apply --safe --zone ZONE", nil))...)
}

// bulkEdits edit every object of the main zone at once.
func (in *installation) bulkEdits() []operation {
	const sync = "sync -f zones"
	write := func() error { return in.writeZoneFile(in.next())() }
	save := func() error {
		if err := write(); err != nil {
			return err
		}
		return in.step(sync)()
	}
	return append(labelled("bulk", write, in.gdnLine(sync, nil)), labelled("bulk", save,
		in.gdnLine("plan -v", nil), in.gdnLine("site list", nil), in.get("/console/review"), in.get("/console/zones/ZONE/pending"),
		in.gdnLine("discard ZONE", nil), in.gdnLine("apply --accept-disruption --wait", nil))...)
}

const terraformModule = `terraform {
  required_providers {
    guardyn = { source = "guardyn.local/guardyn/guardyn" }
  }
}
resource "guardyn_site" "it" {
  count      = %d
  zone       = "ZONE"
  host       = "tf${count.index}"
  origins    = ["ORIGIN"]
  tls        = "none"
  response_headers = { "X-Revision" = count.index == 0 ? "#" : "0" }
}
`

// terraformRuns manage some more sites of the main zone with the provider of "make provider".
func (in *installation) terraformRuns() []operation {
	if in.shape["terraform"] == 0 {
		return nil
	}
	run := func(args ...string) (cost, error) {
		program, err := in.find("tofu")
		if err != nil {
			program = "terraform"
		}
		c, _, err := in.execute([]string{"CHECKPOINT_DISABLE=1", "TF_CLI_ARGS=-no-color", "TF_INPUT=0"}, program, args...)
		return c, err
	}
	edit := func() error {
		return in.write("main.tf", in.expand(fmt.Sprintf(terraformModule, in.shape["terraform"])))
	}
	apply := func() (cost, error) { return run("apply", "-auto-approve") }
	isApplied := false
	prepare := func() error {
		if err := edit(); err != nil || isApplied {
			return err
		}
		mirror, err := filepath.Abs(filepath.Join(in.bin, "terraform-mirror"))
		if err != nil {
			return err
		}
		if _, err := run("init", "-plugin-dir", mirror); err != nil { // which keeps it from contacting a registry
			return err
		}
		if _, err := apply(); err != nil {
			return err
		}
		isApplied = true
		return edit()
	}
	plan := func() (cost, error) { return run("plan") }
	return labelled("one edit", prepare, operation{name: "terraform plan", run: plan}, operation{name: "terraform apply", run: apply})
}
