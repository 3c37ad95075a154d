package alert

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
)

// describeTimeout leaves most of a delivery's time to the receiver.
const describeTimeout = 3 * time.Second

// system reads the timeline for the webhook, whose readers run the platform.
var system = model.Principal{UserID: "system", Operator: true}

// describe gives an event its zones, summary and link. They are not worked out when the event is queued,
// because that would delay a publication.
func (w *Webhook) describe(ctx context.Context, e rollout.RolloutEvent) rollout.EventDocument {
	ctx, cancel := context.WithTimeout(ctx, describeTimeout)
	defer cancel()
	d := rollout.DocumentOf(e)
	if err := w.summarize(ctx, &d); err != nil {
		w.Log.Warn("could not summarise a change; its webhook event is sent without a summary", "event", e.ID, "error", err)
	}
	if w.ConsoleURL != "" {
		d.URL = w.ConsoleURL + pageOf(&d)
	}
	return rollout.DocumentOf(d.Event())
}

func (w *Webhook) summarize(ctx context.Context, d *rollout.EventDocument) error {
	if id := string(d.Data.Rollout); d.Type == "change.failing" && !strings.HasPrefix(id, "v") {
		d.Change = id
	}
	switch {
	case d.Change != "":
		e, err := w.Timeline.Entry(ctx, system, "", d.Change)
		if err != nil {
			return err
		}
		d.Summary, d.Data.Message, d.Zones = e.Summary, e.Message, nil
		if d.Type == "change.published" || d.Type == "change.undone" {
			d.Result = e.Change.Result
		}
		for _, z := range e.Change.Zones[:min(len(e.Change.Zones), maxEventZones)] {
			d.Zones = append(d.Zones, z.Name.String())
		}
	case d.Data.Kind == "rollback": // the version's own edits are those of an earlier day
		d.Summary = fmt.Sprint("rollback to version ", d.Data.Version)
	case d.Data.Version != 0:
		return w.summarizeVersion(ctx, d)
	}
	if len(d.Zones) > 0 {
		d.Summary = "[" + strings.Join(d.Zones, ", ") + "] " + d.Summary
	}
	return nil
}

func (w *Webhook) summarizeVersion(ctx context.Context, d *rollout.EventDocument) error {
	version := d.Data.Version
	changed, err := w.Versions.ChangedZones(ctx, version, version, "", maxEventZones)
	if err != nil {
		return err
	}
	d.Zones = nil
	for _, z := range changed[version].First {
		d.Zones = append(d.Zones, z.Name)
	}
	summaries, err := w.Timeline.SummarizeVersions(ctx, system, changed)
	d.Summary = summaries[version]
	return err
}

// pageOf returns the console's page for an event.
func pageOf(d *rollout.EventDocument) string {
	switch {
	case d.Review != "":
		return "/reviews/" + d.Review
	case d.Change != "":
		return "/changes/" + d.Change
	case len(d.Zones) == 1 && d.Data.Kind != "rollback":
		return fmt.Sprintf("/changes/v%d?zone=%s", d.Data.Version, url.QueryEscape(d.Zones[0]))
	case d.Data.Version != 0:
		return "/history"
	case len(d.Problems) == 1 && d.Problems[0].Zone != "":
		return "/zones/" + url.PathEscape(d.Problems[0].Zone) + "/overview"
	}
	return "/"
}
