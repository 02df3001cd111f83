package democmd

import (
	"context"
	"fmt"
	"strings"

	"leat/client"
	"leat/cmd/internal/cli"
	"leat/cmd/internal/output"
	"leat/examples"
)

// Names used in the demo: a two-stage query, a query over the departure board table, and the topic of that table.
const (
	busiest  = "busiest_days"
	byStatus = "board_by_status"
	board    = "board"
)

// startExample starts a query whose spec is in examples/demo.
func (d *demonstration) startExample(ctx context.Context, name string) error {
	spec, err := examples.Demo(name)
	if err != nil {
		return err
	}
	if _, err := d.Queries().Create(ctx, spec); err != nil {
		return fmt.Errorf("start %s: %w", name, err)
	}
	return nil
}

// stages runs the part of the demo about multi-stage queries. It starts the query busiest_days and prints its first
// rows.
func (d *demonstration) stages(ctx context.Context) error {
	const shown = 6
	if err := d.startExample(ctx, busiest); err != nil {
		return err
	}
	if err := d.await(ctx, busiest, func(q *client.Query) bool {
		return q.Rows.In == d.loaded["flights"] && q.Rows.Out >= shown
	}); err != nil {
		return err
	}
	page, err := d.Queries().Rows(ctx, busiest, client.Results, 0, shown)
	if err != nil {
		return err
	}
	d.out.printf(`
%s has two stages. The first counts the flights of each airport and day,
and the second finds the average and the highest of these counts in each month:

`, busiest)
	g := &output.Table{Header: []string{"MONTH", "AIRPORT", "AVERAGE DAY", "BUSIEST DAY"}, Right: map[int]bool{2: true}}
	for _, text := range page.Rows {
		var row struct {
			Start   int64 `json:"window_start"`
			Origin  string
			Average float64
			Most    int64
		}
		if err := cli.DecodeResponse(text, &row); err != nil {
			return err
		}
		g.Add(date(row.Start)[:len("2013-01")], row.Origin, fmt.Sprintf("%.1f", row.Average), row.Most)
	}
	d.out.table(g)
	return nil
}

// table changes the rows of a made-up departure board, and prints the totals after each change.
func (d *demonstration) table(ctx context.Context) error {
	if _, err := d.CreateTopicWith(ctx, board, client.TopicOptions{Partitions: new(1), Compact: true}); err != nil {
		return err
	}
	if err := d.startExample(ctx, byStatus); err != nil {
		return err
	}
	d.out.printf(`
The topic %s is a table of made-up departures: a record replaces the row of its key,
and an empty one deletes it. %s follows the table:

`, board, byStatus)
	row := func(flight, status string, seats int) client.Record {
		return client.Record{Key: []byte(flight), Value: fmt.Appendf(nil, `{"status":%q,"seats":%d}`, status, seats)}
	}
	g, sent := &output.Table{Header: []string{"CHANGE", "FLIGHTS BY STATUS"}}, int64(0)
	for _, change := range []struct {
		text    string
		records []client.Record
	}{
		{"three flights are added", []client.Record{
			row("UA1545", "on time", 149), row("AA1141", "on time", 178), row("B6725", "on time", 200)}},
		{"AA1141 is delayed", []client.Record{row("AA1141", "delayed", 178)}},
		{"UA1545 has left, and is deleted", []client.Record{{Key: []byte("UA1545")}}},
	} {
		before, err := d.Queries().Get(ctx, byStatus)
		if err != nil {
			return err
		}
		if _, err := d.ProduceRecords(ctx, board, change.records, client.ProduceOptions{}); err != nil {
			return err
		}
		sent += int64(len(change.records))
		if err := d.await(ctx, byStatus, func(q *client.Query) bool {
			return q.Rows.In == sent && q.Rows.Out > before.Rows.Out && q.CatchingUp == nil
		}); err != nil {
			return err
		}
		totals, err := d.boardTotals(ctx)
		if err != nil {
			return err
		}
		g.Add(change.text, totals)
	}
	d.out.table(g)
	return nil
}

// boardTotals returns the view of the query byStatus as one line.
func (d *demonstration) boardTotals(ctx context.Context) (string, error) {
	view, err := d.Queries().ViewInOrder(ctx, byStatus, client.ViewOrder{By: "-status"})
	totals := make([]string, len(view.Rows))
	for i, text := range view.Rows {
		var row struct {
			Status  string
			Flights int64
		}
		if err := cli.DecodeResponse(text, &row); err != nil {
			return "", err
		}
		totals[i] = fmt.Sprintf("%d %s", row.Flights, row.Status)
	}
	return strings.Join(totals, ", "), err
}
