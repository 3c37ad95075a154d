package standalone

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/sys/durable"
	"github.com/guardyn-edge/guardyn/internal/text/newline"
	"github.com/guardyn-edge/guardyn/internal/text/textfile"
)

// SettingsFile is the file in the data directory that holds a server's variables.
const SettingsFile = "settings.env"

const maxSettingsFile = 1 << 20

const settingsHeader = `# Settings of gdn standalone, one NAME=VALUE on each line. Restart the server after an edit.
# At a start, a flag or variable overrides its line and updates it. An empty one removes the line.
# This file can contain secrets.
`

// Settings are the variables in a SettingsFile. Changing them preserves comments and order.
type Settings struct {
	dir   string
	lines []settingsLine
}

type settingsLine struct {
	text        string
	name, value string // empty for a comment or blank line
}

// ReadSettings reads the settings in dir, which may have none yet. It rejects names that are not
// known. Errors never include a value.
func ReadSettings(dir string, known []string) (*Settings, error) {
	s := &Settings{dir: dir}
	text, err := textfile.ReadFile(s.Path(), maxSettingsFile)
	if errors.Is(err, fs.ErrNotExist) {
		text, err = []byte(settingsHeader), nil
	}
	if err != nil {
		return nil, err
	}
	if err := s.parse(text, known, "gdn standalone"); err != nil {
		return nil, fmt.Errorf("%s: %w", s.Path(), err)
	}
	return s, nil
}

// ReadEnvFile returns the values in a file with the syntax of a SettingsFile.
func ReadEnvFile(path string, known []string) (map[string]string, error) {
	text, err := textfile.ReadFile(path, maxSettingsFile)
	if err != nil {
		return nil, err
	}
	s := &Settings{dir: filepath.Dir(path)}
	if err := s.parse(text, known, "gdn"); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return s.Values(), nil
}

func (s *Settings) parse(text []byte, known []string, command string) error {
	for raw := range strings.Lines(string(newline.ToLF(text))) {
		line, err := parseSettingsLine(strings.TrimSuffix(raw, "\n"))
		switch earlier := s.index(line.name); {
		case err != nil, line.name == "":
		case !slices.Contains(known, line.name):
			err = fmt.Errorf("%s is not a setting of %s; correct its name or remove the line", line.name, command)
		case earlier >= 0:
			err = fmt.Errorf("%s is also set on line %d; remove one of them", line.name, earlier+1)
		}
		if err != nil {
			return fmt.Errorf("line %d: %w", len(s.lines)+1, err)
		}
		s.lines = append(s.lines, line)
	}
	return nil
}

var (
	assignment      = regexp.MustCompile(`^(?:export\s+)?(GUARDYN_\w+)\s*=(.*)$`)
	trailingComment = regexp.MustCompile(`\s#.*`)
	plainValue      = regexp.MustCompile(`^[\w.,:/@%+=\[\]-]+$`)
)

func parseSettingsLine(text string) (settingsLine, error) {
	line, trimmed := settingsLine{text: text}, strings.TrimSpace(text)
	if trimmed == "" || trimmed[0] == '#' {
		return line, nil
	}
	if strings.Contains(trimmed, "\x00") {
		return line, textfile.ErrNUL
	}
	m := assignment.FindStringSubmatch(trimmed)
	if m == nil {
		return line, errors.New("write a variable and its value, as in GUARDYN_HTTP_LISTEN=:80, or start a comment with #; " +
			"set variables of other programs, such as SSL_CERT_FILE, in the environment")
	}
	line.name = m[1]
	value, rest, closed := strings.TrimSpace(m[2]), "", true
	switch {
	case strings.HasPrefix(value, "'"):
		line.value, rest, closed = strings.Cut(value[1:], "'")
	case strings.HasPrefix(value, `"`):
		quoted, err := strconv.QuotedPrefix(value)
		if closed = err == nil; closed {
			line.value, _ = strconv.Unquote(quoted) // QuotedPrefix has validated it
			rest = value[len(quoted):]
		}
	case strings.IndexAny(value, "“”„‘’") == 0:
		return line, fmt.Errorf(`%s has typographic quotes; use " or '`, line.name)
	default:
		line.value = strings.TrimSpace(trailingComment.ReplaceAllString(m[2], ""))
	}
	if rest = strings.TrimSpace(rest); !closed || rest != "" && rest[0] != '#' {
		return line, fmt.Errorf("%s has an unclosed quote, an invalid escape or text after the quote; put the whole value in single quotes", line.name)
	}
	return line, nil
}

// Path returns the path of the file.
func (s *Settings) Path() string { return filepath.Join(s.dir, SettingsFile) }

func (s *Settings) index(name string) int {
	return slices.IndexFunc(s.lines, func(l settingsLine) bool { return l.name == name })
}

// Values returns the settings that are not empty. Relative paths start at the data directory.
func (s *Settings) Values() map[string]string {
	values := map[string]string{}
	for _, l := range s.lines {
		if l.value != "" {
			values[l.name] = absolute(s.dir, l.name, l.value)
		}
	}
	return values
}

// Update applies the given values, whose relative paths start at workDir. An empty value removes a
// setting. It returns the sorted names of the settings that changed.
func (s *Settings) Update(given map[string]string, workDir string) (changed []string) {
	changed = s.Differing(given, workDir)
	for _, name := range changed {
		s.set(name, absolute(workDir, name, given[name]))
	}
	return changed
}

// Differing returns the result that Update would have.
func (s *Settings) Differing(given map[string]string, workDir string) (names []string) {
	values := s.Values()
	for _, name := range slices.Sorted(maps.Keys(given)) {
		if absolute(workDir, name, given[name]) != values[name] {
			names = append(names, name)
		}
	}
	return names
}

// Assignment formats a line of a SettingsFile.
func Assignment(name, value string) string {
	if !plainValue.MatchString(value) {
		value = strconv.Quote(value)
	}
	return name + "=" + value
}

func (s *Settings) set(name, value string) {
	line := settingsLine{Assignment(name, value), name, value}
	switch i := s.index(name); {
	case value == "":
		s.lines = slices.DeleteFunc(s.lines, func(l settingsLine) bool { return l.name == name })
	case i < 0:
		s.lines = append(s.lines, line)
	default:
		s.lines[i] = line
	}
}

func (s *Settings) text() (text []byte) {
	for _, l := range s.lines {
		text = append(append(text, l.text...), '\n')
	}
	return text
}

// Save makes the file current and private. It writes only if necessary.
func (s *Settings) Save() error {
	if saved, err := os.ReadFile(s.Path()); err == nil && string(saved) == string(s.text()) {
		if info, err := os.Stat(s.Path()); err != nil || info.Mode().Perm()&0o077 == 0 {
			return err
		}
		return os.Chmod(s.Path(), 0o600)
	}
	return durable.WriteFile(s.Path(), s.text(), 0o600)
}

// inputFileSettings can name a file that the server needs in order to start.
var inputFileSettings = []string{"GUARDYN_ACME_CA_FILE", "GUARDYN_SECRET_IDENTITIES", "GUARDYN_TLS_CERT", "GUARDYN_TLS_KEY"}

func namesInputFile(name, value string) bool {
	inline := strings.Contains(strings.ToUpper(value), "AGE-SECRET-KEY-")
	return value != "" && !inline && slices.Contains(inputFileSettings, name)
}

// absolute resolves a setting's value against dir if it is a relative path.
func absolute(dir, name, value string) string {
	if name == "GUARDYN_ALLOWED_FILES" && value != "" {
		roots := strings.Split(value, ",")
		for i, root := range roots {
			if root = strings.TrimSpace(root); root != "" && !filepath.IsAbs(root) {
				roots[i] = filepath.Join(dir, root)
			}
		}
		return strings.Join(roots, ",")
	}
	isLog := name == "GUARDYN_ACCESS_LOG" && value != "" && value != "stdout"
	isBackups := name == BackupSetting && value != "" && value != BackupsOff
	if (isLog || isBackups || namesInputFile(name, value)) && !filepath.IsAbs(value) {
		return filepath.Join(dir, value)
	}
	return value
}
