package doctor

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"leat/client"
	"leat/internal/usertext"
)

// maxSourceFindings limits the lines about one source, because one cause may stop hundreds of its tables.
const maxSourceFindings = 5

// checkSources says of each source how far it is behind and how much WAL it retains, and warns of what stops it or
// endangers its database.
func (d *Doctor) checkSources(ctx context.Context) (found []Finding) {
	list, err := d.Client.Sources().List(ctx)
	if err != nil {
		return nil // checkServer reports a node that does not answer; a token may lack the scope
	}
	for i := range list.Sources {
		found = append(found, findingsOfSource(&list.Sources[i])...)
	}
	return found
}

// findingsOfSource returns a line that describes a source, and then its troubles.
func findingsOfSource(s *client.Source) []Finding {
	summarize := summarizePostgresSource
	if s.Kind == "kafka" {
		summarize = summarizeKafkaSource
	}
	summary, warnings := summarize(s)
	if summary.Fix != "" {
		summary.Status = statusWarn
	}
	found := []Finding{summary}
	for _, w := range warnings[:min(len(warnings), maxSourceFindings)] {
		found = append(found, Finding{"sources", statusWarn, fmt.Sprintf("source %q: %s", s.Name, oneLine(w)), ""})
	}
	if more := len(warnings) - maxSourceFindings; more > 0 {
		found = append(found, Finding{"sources", statusWarn, fmt.Sprintf("%d more warnings about source %q", more, s.Name),
			fmt.Sprintf(`"leat source show %s" shows all of them`, s.Name)})
	}
	return found
}

// summarizePostgresSource returns a line that describes a source for Postgres, and its other warnings.
func summarizePostgresSource(s *client.Source) (summary Finding, warnings []string) {
	summary = healthy("sources", "source %q is %s%s%s", s.Name, s.State, sourceFigures(s), errorSuffix(s))
	warnings = sourceWarnings(s)
	switch s.State {
	case "retrying":
		summary.Fix = fmt.Sprintf(`remove the cause, and the source continues by itself. Until then the database retains `+
			`its WAL; "leat source delete %s" releases it and deletes the topics`, s.Name)
	case "paused":
		summary.Fix = fmt.Sprintf(`"leat source resume %s" continues it; "leat source delete %[1]s" releases its WAL and `+
			`deletes the topics`, s.Name)
		summary.Message += ", and the database retains its WAL, which can fill its disk"
	case "deleting":
		summary.Fix = fmt.Sprintf(`the deletion ends by itself once the database can be reached. To give up, run `+
			`"leat source delete %s --keep-slot", and this in the database if it still exists: %s`, s.Name, s.DropSQL)
		warnings = nil // they say the same
	}
	return summary, warnings
}

// sourceWarnings returns what a source waits for and its warnings, each of which names its own remedy. It omits the
// warning about a pause, which the summary has.
func sourceWarnings(s *client.Source) []string {
	return slices.DeleteFunc(append([]string{s.Waiting}, s.Warnings...), func(w string) bool {
		return w == "" || strings.HasPrefix(w, fmt.Sprintf("while source %q is paused,", s.Name))
	})
}

func errorSuffix(s *client.Source) string {
	if s.Error == "" {
		return ""
	}
	return ": " + oneLine(s.Error)
}

func countFollowing(s *client.Source) int {
	following := 0
	for i := range s.Tables {
		if s.Tables[i].State == "following" {
			following++
		}
	}
	return following
}

// oneLine joins the lines of a message. The error of a connection has one for each attempt.
func oneLine(text string) string { return strings.ReplaceAll(text, "\n\t", " ") }

// sourceFigures returns what is known about the tables and the WAL of a source, in parentheses, or "".
func sourceFigures(s *client.Source) string {
	if len(s.Tables) == 0 {
		return ""
	}
	text := fmt.Sprintf("tables followed: %d of %d", countFollowing(s), len(s.Tables))
	if d := s.Database; d != nil && d.Slot != "" {
		text += fmt.Sprintf("; %v and %s behind; %s of WAL retained", (time.Duration(d.LagMs) * time.Millisecond).
			Round(time.Second), usertext.Size(d.LagBytes), usertext.Size(d.RetainedBytes))
		if d.LeftBytes != nil {
			text += fmt.Sprintf(", %s left until the slot is lost", usertext.Size(*d.LeftBytes))
		}
		if d.Stale {
			text += "; last measured at " + time.UnixMilli(d.MeasuredMs).UTC().Format(time.RFC3339)
		}
	}
	return " (" + text + ")"
}
