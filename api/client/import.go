package client

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/guardyn-edge/guardyn/protocol/httpapi"
)

// ImportReport describes an import for review.
type ImportReport struct {
	ImportResult
	Revision     int64          `json:"revision,omitzero" doc:"The zone's revision before the import. Send that of a dry run as If-Match."`
	Notes        []string       `json:"notes,omitempty" doc:"What was translated or left out, in addition to translated."`
	Warnings     []Problem      `json:"warnings,omitempty" doc:"Input that is legal but probably unintended."`
	Problems     []Problem      `json:"problems,omitempty" doc:"Why the resulting zone cannot be published."`
	Edits        []SyncEdit     `json:"edits,omitempty" doc:"The edits that a dry run found."`
	EditsOmitted int            `json:"edits_omitted,omitzero" doc:"The number of edits that exceed the limit of the list."`
	MassRemoval  bool           `json:"mass_removal,omitzero" doc:"Set by a dry run that removes more than 30% of the records."`
	Fingerprint  string         `json:"fingerprint,omitempty" doc:"Identifies the edits of a dry run, for if_fingerprint."`
	Effects      []ImpactEffect `json:"effects,omitempty" doc:"The mass removal and the lost edits of colleagues in a dry run. The import needs accept or if_fingerprint for them. yes_delete covers only the removal."`
}

// Import reads a zone file (RFC 1035 §5) or a provider's export of at most 64 MiB into a zone. A
// file with bad lines changes nothing; the *Error lists all of them.
func (c *Client) Import(ctx context.Context, zone string, file io.Reader, o ImportOptions) (*ImportReport, error) {
	q := url.Values{}
	flags := map[string]bool{"replace": o.Replace, "dry_run": o.DryRun, "strict": o.Strict, "create": o.Create, "yes_delete": o.YesDelete}
	for name, set := range flags {
		if set {
			q.Set(name, "true")
		}
	}
	if o.IfFingerprint != "" {
		q.Set("if_fingerprint", o.IfFingerprint)
	}
	if o.Accept != nil {
		q.Set("accept", strings.Join(*o.Accept, ","))
	}
	out := new(ImportReport)
	_, err := c.conn.Do(ctx, httpapi.Request{
		Method: http.MethodPost, Path: path("v1", "zones", zone, "import"), Query: q, Body: file, ContentType: "text/dns",
		Header: WriteOptions{IfRevision: o.IfRevision}.header(),
	}, out)
	if err != nil {
		return nil, err
	}
	return out, nil
}

// ImportZone is like [Client.Import], but returns only the counts.
func (c *Client) ImportZone(ctx context.Context, zone string, file io.Reader, o ImportOptions) (*ImportResult, error) {
	report, err := c.Import(ctx, zone, file, o)
	if err != nil {
		return nil, err
	}
	return &report.ImportResult, nil
}
