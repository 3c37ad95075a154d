package gitops

import (
	"cmp"
	"slices"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/guardyn-edge/guardyn/internal/strictyaml"
	"github.com/guardyn-edge/guardyn/zone"
)

// MaxFiles limits the number of zone files in one sync.
const MaxFiles = 100_000

// Problem is a validation error in a named file.
type Problem struct {
	File string
	strictyaml.Problem
}

// Reader accumulates the zones and errors in a set of files. The zero value is ready to use.
type Reader struct {
	// ReadModule returns the content of a function's module_file. If nil, modules must be inline.
	ReadModule func(path string) ([]byte, error)
	// MaxProblems, if positive, limits the number of problems that are recorded.
	MaxProblems int

	zones    []*Zone
	files    map[zone.Name]string // file names by zone
	problems []Problem
}

// AddYAML reads one zone from the text of its file.
func (d *Reader) AddYAML(file string, data []byte) {
	y := strictyaml.Read(data)
	for _, p := range y.Problems() {
		d.Report(file, p)
	}
	if len(y.Problems()) == 0 {
		d.add(&zoneReader{d: d, file: file, y: y}, y.Text())
	}
}

// AddJSON reads one zone in the format of Zone.Document. It needs far less memory than AddYAML, but
// its problems have no line numbers.
func (d *Reader) AddJSON(file string, document jsontext.Value) {
	d.add(&zoneReader{d: d, file: file}, document)
}

func (d *Reader) add(r *zoneReader, document jsontext.Value) {
	z, ok := r.zone(document)
	if !ok {
		return
	}
	if other, twice := d.files[z.Name]; twice {
		r.problem("/zone", "zone %s is already defined in %s", z.Name, other)
		return
	}
	if d.files == nil {
		d.files = map[zone.Name]string{}
	}
	d.files[z.Name] = r.file
	d.zones = append(d.zones, z)
}

// Report records a problem in a file.
func (d *Reader) Report(file string, p strictyaml.Problem) {
	if d.MaxProblems <= 0 || len(d.problems) < d.MaxProblems {
		d.problems = append(d.problems, Problem{file, p})
	}
}

// Zones returns the zones or, if any file is invalid, the problems sorted by file and line.
func (d *Reader) Zones() ([]*Zone, []Problem) {
	if len(d.problems) == 0 {
		return d.zones, nil
	}
	slices.SortStableFunc(d.problems, func(a, b Problem) int {
		return cmp.Or(cmp.Compare(a.File, b.File), cmp.Compare(a.Line, b.Line))
	})
	return nil, d.problems
}
