package publishcmd

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

// maxComment keeps the Markdown within the 65,536 characters of a comment on GitHub.
const maxComment = 60_000

// syncAsMarkdown runs a dry run, and prints its whole output as a comment for a pull request. That
// includes its error, because the reviewer does not see the job's log.
func (a *Publisher) syncAsMarkdown(dryRun func(*Publisher) (*syncResult, error)) error {
	var output strings.Builder
	captured, invocation := *a, *a.Invocation
	captured.Invocation = &invocation // the original keeps its streams
	captured.Stdout, captured.Stderr = &output, &output
	captured.StdoutIsTerminal, captured.StderrIsTerminal = false, false
	result, err := dryRun(&captured)
	captured.Report(err)
	a.Write("### Guardyn: " + syncHeadline(result, err) + "\n\n" + codeBlock(output.String()))
	return err
}

// syncHeadline has only fixed words and numbers, so it needs no escaping.
func syncHeadline(result *syncResult, err error) string {
	_, differs := errors.AsType[ExitCode](err)
	switch {
	case err != nil && !differs:
		return "the sync would fail"
	case len(result.Zones) == 0:
		return "no edits"
	}
	edits := "edits in " + cmdutil.Count(len(result.Zones), "zone")
	needed := syncEffects(reversalsIn(result.Effects), result.Plan)
	if result.Plan == nil && len(needed) == 0 {
		return edits + ", not checked against traffic"
	}
	if unusableDirectory(result.Plan) != nil {
		return edits + ", which cannot be published"
	}
	if len(needed) > 0 {
		return edits + ", with " + cmdutil.Count(len(needed), "effect") + " to accept"
	}
	return edits
}

var backticks = regexp.MustCompile("`+")

// maxBackticks limits a run of backticks, because some renderers ignore the length of a longer fence.
const maxBackticks = 40

// codeBlock fences text so that nothing in it becomes markup, a link or a mention.
func codeBlock(text string) string {
	fence := "```"
	text = backticks.ReplaceAllStringFunc(safetext.TerminalLines(text), func(run string) string {
		if len(run) > maxBackticks {
			run = run[:maxBackticks] + "…"
		}
		fence = max(fence, strings.Repeat("`", len(run)+1))
		return run
	})
	return fence + "text\n" + strings.TrimSuffix(withoutMiddle(text), "\n") + "\n" + fence + "\n"
}

// withoutMiddle shortens text to about maxComment bytes. The end stays, because it has the impact.
func withoutMiddle(text string) string {
	if len(text) <= maxComment {
		return text
	}
	head, tail := text[:maxComment/2], text[len(text)-maxComment/2:]
	head = head[:strings.LastIndexByte(head, '\n')+1]
	_, tail, _ = strings.Cut(tail, "\n")
	omitted := strings.Count(text[len(head):len(text)-len(tail)], "\n")
	return fmt.Sprintf("%s… %s omitted; run the command without --markdown to see them\n%s", head, cmdutil.Count(omitted, "line"), tail)
}
