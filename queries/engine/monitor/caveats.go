package monitor

import (
	"fmt"
	"slices"

	"leat/internal/howto"
	"leat/internal/usertext"
	"leat/queries/stored/checkpoint"
)

// Caveat is a reason why the rows of a query are not those that its input implies.
type Caveat struct {
	// Query is the one that has the cause: the query that is read, or one that it reads.
	Query string
	// Message names the query, and has the present numbers.
	Message string
	// What is the same as long as the cause lasts. It names nothing, and completes "the view …".
	What string
}

// LeftOut returns a Caveat for each kind of row that a query has left out.
func LeftOut(query Subject, rows *checkpoint.RowCounts) (list []Caveat) {
	if rows.DeadLettered+rows.FailedPanes+rows.Late+rows.LateWindows == 0 { // each lookup in a view gets here
		return nil
	}
	name := labelOf(query)
	add := func(count int64, what, advice string) {
		if count > 0 {
			message := fmt.Sprintf("%s %s (%s since it began); %s", name, what, usertext.Thousands(count), advice)
			list = append(list, Caveat{query.Name, message, what})
		}
	}
	const await = "max_delay or max_out_of_orderness of a table or source sets how long to wait for them"
	add(rows.DeadLettered+rows.FailedPanes, "has left out rows with errors", showDead(query)+" shows them")
	add(rows.Late, "has left out late rows", showLate(query)+" shows them, and "+await)
	add(rows.LateWindows, "has left out late rows from some of their windows", await)
	return list
}

// MissedRecords returns the Caveat about a query that has continued without deleted records.
func MissedRecords(query Subject) Caveat {
	const what = "has missed records that were deleted before it read them"
	message := fmt.Sprintf("%s %s; %s says which", labelOf(query), what, howto.ShowQuery.For(query.Name))
	return Caveat{query.Name, message, what}
}

func labelOf(query Subject) string {
	if query.IsSQL {
		return fmt.Sprintf("view %q", query.Name)
	}
	return fmt.Sprintf("query %q", query.Name)
}

// Messages returns the messages of some caveats.
func Messages(list []Caveat) (messages []string) {
	for _, c := range list {
		messages = append(messages, c.Message)
	}
	return messages
}

// Told has the caveats that a stream has passed on to its client. The zero value has none.
type Told struct{ list []Caveat }

// News returns the messages of the caveats that it has not got before. One that only has other numbers is not new.
func (t *Told) News(list []Caveat) (messages []string) {
	for _, c := range list {
		if !slices.ContainsFunc(t.list, func(told Caveat) bool { return told.Query == c.Query && told.What == c.What }) {
			t.list, messages = append(t.list, c), append(messages, c.Message)
		}
	}
	return messages
}
