// Command metricref prints the reference of metrics for make docs. Run it from the module's root.
//
// It reads the declarations in the source, because no single scrape has every metric.
// TestMetricsAreDocumented in package fleettest compares the result with a running fleet.
package main

import (
	_ "embed"
	"fmt"
	"io"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/template"
)

//go:embed page.tmpl
var pageTemplate string

func main() {
	if err := writeReference(os.Stdout, "."); err != nil {
		log.Fatal(err)
	}
}

func writeReference(w io.Writer, root string) error {
	functions := template.FuncMap{
		"table": func(packages ...string) (string, error) { return table(root, packages) },
	}
	page, err := template.New("metrics").Funcs(functions).Parse(pageTemplate)
	if err != nil {
		return err
	}
	return page.Execute(w, nil)
}

// table lists the metrics of some packages by name.
func table(root string, packages []string) (string, error) {
	var all []metric
	for _, dir := range packages {
		metrics, err := metricsIn(filepath.Join(root, dir))
		if err != nil {
			return "", fmt.Errorf("reading the metrics of %s: %w", dir, err)
		}
		all = append(all, metrics...)
	}
	slices.SortFunc(all, func(a, b metric) int { return strings.Compare(a.name, b.name) })

	rows := []string{"| Metric | Type | Labels | Description |", "| --- | --- | --- | --- |"}
	for _, m := range all {
		slices.Sort(m.labels)
		labels := strings.Join(m.labels, ", ")
		rows = append(rows, fmt.Sprintf("| `%s` | %s | %s | %s |", m.name, m.kind, labels, m.help))
	}
	return strings.Join(rows, "\n"), nil
}
