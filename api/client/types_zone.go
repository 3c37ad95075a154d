package client

import (
	"time"

	"github.com/guardyn-edge/guardyn/zone"
)

// Zone holds a zone's metadata, without its records or objects.
type Zone struct {
	ID        string    `json:"id"`
	Name      string    `json:"name"`
	Revision  int64     `json:"revision"` // rises with every edit of anything in the zone
	Records   int       `json:"records"`
	CreatedAt time.Time `json:"created_at"`
}

// NewZone is a request to create a zone.
type NewZone struct {
	Name string `json:"name"`
}

// Record is a normalized DNS record. Its ID may change if it is deleted and recreated.
type Record struct {
	ID      string `json:"id"`
	Name    string `json:"name"` // absolute
	Type    string `json:"type"`
	Content string `json:"content"`
	TTL     uint32 `json:"ttl"` // seconds
	Proxied bool   `json:"proxied"`
	ZeroTTL bool   `json:"zero_ttl,omitzero" doc:"Serve a TTL of 0, which forbids caching."`
	TSIGKey string `json:"tsig_key,omitempty" doc:"The key whose dynamic update last wrote the record's set. A sync leaves such a set alone."`
}

// RecordEdit is the input for adding or replacing a record. Name is absolute or relative to the
// zone, with "@" for the apex.
type RecordEdit struct {
	Name    string `json:"name"`
	Type    string `json:"type"`
	Content string `json:"content"`
	TTL     uint32 `json:"ttl,omitzero"` // seconds; 0 is auto
	Proxied bool   `json:"proxied,omitzero"`
	ZeroTTL bool   `json:"zero_ttl,omitzero" doc:"Serve a TTL of 0, which forbids caching."`
}

// RecordFilter filters a record listing. Empty fields match everything.
type RecordFilter struct {
	Name string // relative to the zone, or absolute
	Type string
	// Search is text that the name or content must contain, ignoring case. International names also
	// match in Unicode.
	Search string
}

// ImportOptions configures a zone file import.
type ImportOptions struct {
	Replace bool // records that the file does not have are removed
	DryRun  bool // report the changes without saving them
	// IfRevision, if nonzero, fails the import with 412 unless the zone has this revision.
	IfRevision int64
	// Strict rejects a file that causes warnings or a zone that cannot be published.
	Strict bool
	// Create creates the zone if it does not exist and the file is accepted.
	Create bool
	// IfFingerprint, if set, fails the import with 412 unless it makes the edits of the dry run that
	// returned it. Unlike IfRevision, it ignores dynamic updates of other record sets.
	IfFingerprint string
	// Removing more than 30% of the records needs YesDelete, IfFingerprint, or the [ImpactEffect.Accept] value
	// of that effect in Accept. The latter is a pointer so that the options stay comparable.
	YesDelete bool
	Accept    *[]string
}

// ImportResult counts the records affected by an import or its dry run. Updated counts records
// where only the TTL or proxied flag changed. Settings reports that the file's SOA changed the
// zone's settings.
type ImportResult struct {
	Added     int  `json:"added"`
	Removed   int  `json:"removed"`
	Updated   int  `json:"updated"`
	Unchanged int  `json:"unchanged"`
	Settings  bool `json:"settings,omitzero"`
	// Translated reports the provider conventions that were applied to the file.
	Translated zone.Translations `json:"translated,omitzero"`
}

// Object is an entry in a listing of a zone's named objects. Value is the object, or a summary for
// lists and functions.
type Object[T any] struct {
	Name     string `json:"name"`
	Revision int64  `json:"revision"`
	Value    T      `json:"value"`
}

// Ruleset holds the ordered rules of one phase.
type Ruleset struct {
	Rules    []zone.Rule `json:"rules"`
	Warnings []Problem   `json:"warnings,omitempty" doc:"Rules that can never match, or whose spelling is corrected. Set only in the response to a PUT."`
}

// ListSummary is a list in a listing, without its items.
type ListSummary struct {
	Kind  zone.ListKind `json:"kind"`
	Items int           `json:"items"` // item count
}

// FunctionSummary is a function in a listing, without its module.
type FunctionSummary struct {
	Bytes   int           `json:"bytes"` // module size
	Memory  zone.Size     `json:"memory,omitzero"`
	Timeout zone.Duration `json:"timeout,omitzero"`
	Output  zone.Size     `json:"output,omitzero"`
}

// SettingsPatch maps setting keys to new values in text form. Keys are JSON field names, dotted for
// nested fields, as in soa.refresh. An empty value restores the default.
type SettingsPatch struct {
	Set map[string]string `json:"set"`
}
