package cli_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/accesslog"
	"github.com/guardyn-edge/guardyn/internal/text/textfile"
	"github.com/guardyn-edge/guardyn/test/support/testtext"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/password"
	"github.com/guardyn-edge/guardyn/zone/zoneimport"
)

// inputFiles has a sample of each kind of file. The comments come first, because a parser that misses
// a line ending would then read nothing.
var inputFiles = map[string]struct {
	text, want string
	read       func(data []byte) (any, error)
	strict     bool // the format allows no stray byte in a comment
}{
	"zone file": {text: "; note\n$TTL 60\nwww A 192.0.2.1\nwww TXT ( \"a\"\n \"b\" )\n", want: "[3 4]", read: readZoneLines},
	"export in YAML": {
		text: "---\nname: a.example.com.\nrrdatas: [192.0.2.1]\nttl: 60\ntype: A\n---\nname: b.example.com.\nrrdatas: [192.0.2.2]\nttl: 60\ntype: A\n",
		want: "[2 7]", read: readZoneLines, strict: true,
	},
	"YAML":          {text: "# note\na: |\n  x\n  é\nb: y z\n", want: "map[a:x\né\n b:y z]", read: readYAML, strict: true},
	"list":          {text: "# note\n192.0.2.1\n192.0.2.2\n", want: "[192.0.2.1 192.0.2.2]", read: readList},
	"password file": {text: "# note\nann:" + sha1Hash + "\nbob:" + sha1Hash + "\n", want: fmt.Sprintf("map[ann:%s bob:%[1]s]", sha1Hash), read: readPasswords},
	"token file":    {text: "# note\nGUARDYN_TOKEN=gdn_secret\n# end\n", want: "gdn_secret", read: readToken},
	"log":           {text: "# note\n/a\n/b\n", want: "[2/a 3/b]", read: readLog},
}

const sha1Hash = "{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ="

func readZoneLines(data []byte) (any, error) {
	file, err := zoneimport.Read(bytes.NewReader(data), zone.MustName("example.com"), nil)
	if err != nil {
		return nil, err
	}
	return file.Lines, nil
}

func readYAML(data []byte) (any, error) {
	var fields map[string]string
	err := cmdutil.DecodeYAML(data, "file", &fields)
	return fields, err
}

func readList(data []byte) (any, error) {
	items, problems := zoneimport.ParseList(string(textfile.Decode(data)))
	return items, cmdutil.YAMLError("file", problems[:min(len(problems), 1)])
}

func readPasswords(data []byte) (any, error) {
	return password.ParseHtpasswd(string(textfile.Decode(data)))
}

func readToken(data []byte) (any, error) {
	a := cmdutil.Invocation{Env: cmdutil.Env{Stdin: bytes.NewReader(data)}, TokenFile: "-"}
	return a.FileToken()
}

func readLog(data []byte) (any, error) {
	log, err := accesslog.NewReader(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	var requests []string
	for {
		e, err := log.Next()
		switch {
		case errors.Is(err, io.EOF):
			return requests, nil
		case err != nil:
			return nil, err
		case e.HasNUL:
			return nil, textfile.ErrNUL
		case e.Kind == accesslog.Request:
			requests = append(requests, fmt.Sprint(e.Line, e.Target))
		}
	}
}

func TestInputFilesAsPeopleSaveThem(t *testing.T) {
	for kind, file := range inputFiles {
		t.Run(kind, func(t *testing.T) {
			accepted := testtext.Encodings(file.text)
			if !file.strict {
				accepted["stray byte"] = []byte(strings.Replace(file.text, "note", "caf\xe9", 1))
			}
			for name, data := range accepted {
				if got, err := file.read(data); err != nil || fmt.Sprint(got) != file.want {
					t.Errorf("%s: got %v, %v; want %s", name, got, err, file.want)
				}
			}
			for name, data := range testtext.Unsupported(file.text) {
				if got, err := file.read(data); !strings.Contains(fmt.Sprint(err), "NUL character; save the file as UTF-8") {
					t.Errorf("%s: got %v, %v", name, got, err)
				}
			}
		})
	}
}

func TestMarkInsideAFileIsRefused(t *testing.T) {
	for _, kind := range []string{"zone file", "YAML", "list", "password file"} {
		file := inputFiles[kind]
		joined := strings.Replace(file.text, "\n", "\n"+textfile.Mark, 1)
		if got, err := file.read([]byte(joined)); !strings.Contains(fmt.Sprint(err), "byte order mark inside the file") {
			t.Errorf("%s: got %v, %v", kind, got, err)
		}
	}
}

func TestZoneFileInAnotherEncodingIsOneProblem(t *testing.T) {
	for name, data := range testtext.Unsupported(strings.Repeat("www A 192.0.2.1\n", 50)) {
		_, err := readZoneLines(data)
		if problems, _ := errors.AsType[zone.LineErrors](err); len(problems) != 1 {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
