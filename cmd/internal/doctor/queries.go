package doctor

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"leat/client"
	"leat/internal/usertext"
)

// maxQueryFindings limits the lines about queries, because one cause, such as a full disk, may stop all of them.
const maxQueryFindings = 10

// checkQueries warns of queries that have failed, stand still, are stale, are close to a limit or have left out rows,
// of views that keep growing, and of sinks that wait or have skipped rows.
func (d *Doctor) checkQueries(ctx context.Context) (found []Finding) {
	list, err := d.Client.Queries().List(ctx)
	if err != nil || len(list.Queries) == 0 {
		return nil // checkServer reports a node that does not answer; a token may lack the scope
	}
	for i := range list.Queries {
		q := &list.Queries[i]
		found = append(found, troublesOf(q, fmt.Sprintf("query %q", q.Name),
			fmt.Sprintf(`"leat query resume %s" continues it from its last epoch`, q.Name))...)
		if q.Rebuild != nil {
			found = append(found, troublesOf(q.Rebuild, fmt.Sprintf("the rebuild of query %q", q.Name),
				fmt.Sprintf(`send the new spec again with "leat query edit %s -f SPEC.json"`, q.Name))...)
		}
	}
	if more := len(found) - maxQueryFindings; more > 0 {
		found = append(found[:maxQueryFindings], Finding{"queries", statusWarn,
			fmt.Sprintf("%d more warnings about queries", more), `"leat query list" shows all of them`})
	}
	if found == nil {
		found = []Finding{healthy("queries", "none has failed or stands still")}
	}
	return slices.Concat(found, describeRestoring(list.Queries), describeState(list.Queries))
}

// describeRestoring says which queries are restoring their state. That needs no remedy, however long it takes.
func describeRestoring(all []client.Query) []Finding {
	var names []string
	for i := range all {
		if q := &all[i]; q.Restoring || q.Rebuild != nil && q.Rebuild.Restoring {
			names = append(names, q.Name)
		}
	}
	switch len(names) {
	case 0:
		return nil
	case 1:
		return []Finding{healthy("queries", "query %q is restoring its state, and then continues by itself", names[0])}
	}
	return []Finding{healthy("queries", "query %q and %d more are restoring their state, and then continue by themselves",
		names[0], len(names)-1)}
}

// describeState says where the state of the queries is, if they have any. It names the query that reads most from disk.
func describeState(all []client.Query) []Finding {
	var memory, disk, spilled int64
	var most *client.Query
	for i := range all {
		q := &all[i]
		memory, disk = memory+q.StateMemoryBytes, disk+q.StateDiskBytes
		if q.StateSpilled && q.State == "running" {
			spilled++
			if most == nil || q.StateMisses > most.StateMisses {
				most = q
			}
		}
	}
	if memory+disk == 0 {
		return nil
	}
	text := fmt.Sprintf("%s in memory, %s on disk", usertext.Size(memory), usertext.Size(disk))
	if most != nil {
		text += fmt.Sprintf("; query %q has only a part in memory, and has read from disk %s times", most.Name,
			usertext.Thousands(most.StateMisses))
	}
	if spilled > 1 {
		text += fmt.Sprintf(`; "leat query top" shows it and %d more`, spilled-1)
	}
	return []Finding{healthy("state", "%s", text)}
}

// troublesOf returns the findings about one version of a query. subject names it, and retry says how it runs again.
func troublesOf(q *client.Query, subject, retry string) (found []Finding) {
	warn := func(message, fix string) {
		found = append(found, Finding{"queries", statusWarn, subject + ": " + message, fix})
	}
	if q.State == "failed" {
		warn(fmt.Sprintf("it has failed: %v", q.Error), "remove the cause; then "+retry)
	}
	if q.State == "paused" && q.Error != nil {
		warn(fmt.Sprint(q.Error), "the log of the node that crashed has the details")
	}
	if q.StateWarning != "" {
		warn(q.StateWarning, fmt.Sprintf(`"leat query top %s" shows which step has the state`, q.Name))
	}
	for _, text := range []string{q.ViewWarning, q.Outdated, q.NameWarning} {
		if message, advice, ok := strings.Cut(text, "; "); ok {
			warn(message, advice)
		}
	}
	// A failure has its finding above, and the checks of the cluster report outages.
	if s := q.Stale; s != nil && !s.IsOutage() && (q.State != "failed" || s.Reason != "query_failed") {
		warn(fmt.Sprintf("its result is stale, %v old: %s", s.Age(), s.Message), s.Advice)
	}
	for _, w := range q.Waiting {
		repeats := q.Stale != nil && (w.Reason == "source" || w.Message == q.Stale.Message)
		if !repeats && (!q.Restoring || w.Reason != "start") {
			warn(w.Message, w.Advice)
		}
	}
	if n := q.Rows.Late; n > 0 {
		warn(fmt.Sprintf("it has left out late rows (%s since it began)", usertext.Thousands(n)),
			fmt.Sprintf(`"leat query late %s" shows them, and a longer delay would wait for them`, q.Name))
	} else if q.Rows.LateWindows > 0 {
		warn("it has left out late rows from some of their windows", "a longer delay would wait for them")
	}
	if n := q.Rows.Dead + q.Rows.FailedPanes; n > 0 {
		warn(fmt.Sprintf("it has dead letters (%s since it began)", usertext.Thousands(n)),
			fmt.Sprintf(`"leat query dead-letters %s" shows them with their errors`, q.Name))
	}
	for i := range q.Sinks {
		if s := &q.Sinks[i]; s.Skipped > 0 {
			warn(fmt.Sprintf("sink %s %s has skipped %s of its rows", s.Kind, s.Name, usertext.Thousands(s.Skipped)),
				fmt.Sprintf(`"leat query show %s" has the reason, and says how to write them again`, q.Name))
		}
	}
	return found
}
