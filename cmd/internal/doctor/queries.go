package doctor

import (
	"context"
	"fmt"

	"leat/client"
	"leat/internal/usertext"
)

// maxQueryFindings limits the lines about queries, because one cause, such as a full disk, may stop all of them.
const maxQueryFindings = 10

// checkQueries warns of queries that have failed or stand still, and of sinks that wait or have skipped rows.
func (d *Doctor) checkQueries(ctx context.Context) (found []Finding) {
	list, err := d.Client.Queries().List(ctx)
	if err != nil || len(list.Queries) == 0 {
		return nil // checkServer reports a node that does not answer; a token may lack the scope
	}
	for i := range list.Queries {
		q := &list.Queries[i]
		found = append(found, troublesOf(q, fmt.Sprintf("query %q", q.Name))...)
		if q.Rebuild != nil {
			found = append(found, troublesOf(q.Rebuild, fmt.Sprintf("the rebuild of query %q", q.Name))...)
		}
	}
	if more := len(found) - maxQueryFindings; more > 0 {
		found = append(found[:maxQueryFindings], Finding{"queries", statusWarn,
			fmt.Sprintf("%d more warnings about queries", more), `"leat query list" shows all of them`})
	}
	if found == nil {
		return []Finding{healthy("queries", "none has failed or stands still")}
	}
	return found
}

// troublesOf returns the findings about one version of a query. subject names it.
func troublesOf(q *client.Query, subject string) (found []Finding) {
	warn := func(message, fix string) {
		found = append(found, Finding{"queries", statusWarn, subject + ": " + message, fix})
	}
	if q.State == "failed" {
		warn(fmt.Sprintf("it has failed: %v", q.Error), fmt.Sprintf(`remove the cause; then "leat query pause %s" and `+
			`"leat query resume %[1]s" continue it from its last epoch`, q.Name))
	}
	if q.State == "paused" && q.Error != nil {
		warn(fmt.Sprint(q.Error), "the log of the node that crashed has the details")
	}
	for _, w := range q.Waiting {
		warn(w.Message, w.Advice)
	}
	for i := range q.Sinks {
		if s := &q.Sinks[i]; s.Skipped > 0 {
			warn(fmt.Sprintf("sink %s %s has skipped %s of its rows", s.Kind, s.Name, usertext.Thousands(s.Skipped)),
				fmt.Sprintf(`"leat query show %s" has the reason, and says how to write them again`, q.Name))
		}
	}
	return found
}
