package democmd

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"leat/client"
	"leat/cmd/internal/cli"
	"leat/cmd/internal/output"
	"leat/cmd/internal/topiccmd"
	"leat/codecs/formats"
	"leat/examples"
	logs "leat/queries/output"
)

// runScenario runs the demonstration against a node and prints it in the requested output format.
func runScenario(ctx context.Context, s *cli.Session, url, dir string, once bool) error {
	c, err := cli.NewClient(url, "", nil, nil)
	if err != nil {
		return err
	}
	defer c.Close()
	d := &demonstration{Client: c, url: url, dir: dir, once: once, out: &printer{w: s.Out}}
	if s.Format != output.FormatTable {
		d.out.w = io.Discard
	}
	bounded, cancel := context.WithTimeout(ctx, demoTimeout)
	defer cancel()
	if err := d.run(bounded); err != nil {
		if errors.Is(bounded.Err(), context.DeadlineExceeded) {
			return fmt.Errorf("the demonstration took over %s: %w", demoTimeout, err)
		}
		return err
	}
	if s.Format == output.FormatTable {
		return d.out.err
	}
	queries, err := c.Queries().List(ctx)
	if err != nil {
		return err
	}
	return output.WriteDocument(s.Out, s.Format, queries.JSON())
}

// printer is a writer of formatted text with a sticky error: after the first failure, it prints nothing more.
type printer struct {
	w   io.Writer
	err error
}

func (p *printer) printf(format string, args ...any) {
	if p.err == nil {
		_, p.err = fmt.Fprintf(p.w, format, args...)
	}
}

func (p *printer) table(g *output.Table) {
	g.Indent = "  "
	if p.err == nil {
		p.err = g.Write(p.w)
	}
}

// The queries of the demonstration. Their specs are in package examples.
const (
	byDay      = "delays_by_day"
	bySchedule = "delays_by_schedule"
	visibility = "low_visibility"
)

// demonstration is one run of the demonstration against a node.
type demonstration struct {
	*client.Client
	url, dir string
	once     bool
	out      *printer

	loaded map[string]int64 // number of records appended to each topic
	days   []dayRow         // the results of the query byDay received so far
}

// dayRow is a result of the queries byDay and bySchedule.
type dayRow struct {
	Day     int64    `json:"day"`
	Airport string   `json:"airport"`
	Flights int64    `json:"flights"`
	Average *float64 `json:"avg_delay"`
	Least   *float64 `json:"least_delay"`
	Worst   *float64 `json:"worst_delay"`
}

func (d *demonstration) run(ctx context.Context) error {
	started := time.Now()
	if err := d.begin(ctx); err != nil {
		return err
	}
	if err := d.watch(ctx); err != nil {
		return err
	}
	d.out.printf("\nAll of it took %s, from the first record to the last result.\n",
		time.Since(started).Round(10*time.Millisecond))
	for _, part := range []func(context.Context) error{d.counters, d.worst, d.late, d.gusts, d.fog, d.stages,
		d.table} {
		if err := part(ctx); err != nil {
			return err
		}
	}
	return d.printNextSteps()
}

// begin creates the topics and starts the queries.
func (d *demonstration) begin(ctx context.Context) error {
	d.out.printf("This is a Leat node at %s. Its data is in %s until this command ends.\n\n", d.url, d.dir)
	for _, topic := range []string{"flights", "weather"} {
		if _, err := d.CreateTopic(ctx, topic, new(1)); err != nil {
			return err
		}
	}
	specs, err := examples.Specs()
	if err != nil {
		return err
	}
	about := map[string]string{
		byDay:      "flights and delays per airport and day, by when they left",
		bySchedule: "the same by when they should have left, which is out of order",
		visibility: "weather with a visibility of less than a quarter mile",
	}
	d.out.printf("Continuous queries, from the spec files in examples/:\n")
	for _, spec := range specs {
		if _, err := d.Queries().Create(ctx, spec.JSON); err != nil {
			return fmt.Errorf("start %s: %w", spec.File, err)
		}
		d.out.printf("  %-24s %s\n", spec.File, about[spec.Name])
	}
	return nil
}

// watch loads the data and prints results until the queries have read all of it.
func (d *demonstration) watch(ctx context.Context) error {
	d.out.printf(`
Loading departures of 2013 from New York's airports (every tenth) and the hourly
weather there. As days close, %s gives the average delay in minutes, of
which this shows the first of each month:

  %-10s  %8s  %8s  %8s
`, byDay, "DAY (UTC)", "EWR", "JFK", "LGA")
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	rows, total := make(chan dayRow), make(chan int64, 1)
	failed := make(chan error, 2)
	running.Go(func() { failed <- d.follow(ctx, rows) })
	running.Go(func() {
		n, err := d.load(ctx)
		if err != nil {
			failed <- err
			return
		}
		total <- n
	})
	want := int64(-1)
	for want != int64(len(d.days)) {
		select {
		case row := <-rows:
			d.days = append(d.days, row)
			d.showDay()
		case want = <-total:
		case err := <-failed:
			return err
		}
	}
	return nil
}

// follow sends the results of byDay to rows as they are produced.
func (d *demonstration) follow(ctx context.Context, rows chan<- dayRow) error {
	results, err := d.Queries().Follow(ctx, byDay, 0, 0)
	if err != nil {
		return err
	}
	defer results.Close()
	for {
		result, err := results.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		var row dayRow
		if err == nil {
			err = cli.DecodeResponse(result.Row, &row)
		}
		if err != nil {
			return err
		}
		select {
		case rows <- row:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// showDay prints the average delay at each of the three airports for the latest day received. It prints only the first
// day of each month, and only after the rows of all three airports have arrived.
func (d *demonstration) showDay() {
	last := len(d.days) - 1
	if last < 2 || d.days[last].Airport != "LGA" || time.UnixMilli(d.days[last].Day).UTC().Day() != 1 {
		return
	}
	d.out.printf("  %-10s  %8s  %8s  %8s\n", date(d.days[last].Day),
		minutes(d.days[last-2].Average), minutes(d.days[last-1].Average), minutes(d.days[last].Average))
}

// load appends the records, waits until the queries have read them, and returns the number of rows that byDay has
// produced.
func (d *demonstration) load(ctx context.Context) (int64, error) {
	topics, err := examples.Topics()
	if err != nil {
		return 0, err
	}
	d.loaded = make(map[string]int64)
	for _, topic := range topics {
		records, err := topiccmd.Load(ctx, d.Client, topic.Name, 0, nil, bytes.NewReader(topic.Lines))
		if err != nil {
			return 0, fmt.Errorf("load %s: %w", topic.Name, err)
		}
		d.loaded[topic.Name] = records
	}
	for name, topic := range map[string]string{byDay: "flights", bySchedule: "flights", visibility: "weather"} {
		if err := d.await(ctx, name, func(q *client.Query) bool { return q.Rows.In == d.loaded[topic] }); err != nil {
			return 0, err
		}
	}
	page, err := d.Queries().Rows(ctx, byDay, client.Results, 0, 0)
	return page.Next, err
}

// await waits until the status of a query satisfies the condition.
func (d *demonstration) await(ctx context.Context, name string, condition func(*client.Query) bool) error {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		q, err := d.Queries().Get(ctx, name)
		switch {
		case err != nil:
			return err
		case condition(&q):
			return nil
		case q.State == "failed":
			return fmt.Errorf("query %s has failed: %v", name, q.Error)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("query %s has worked on %s: %w", name, output.Plural(int(q.Rows.In), "record"), ctx.Err())
		}
	}
}

// counters prints the row counts, which show that no record was lost.
func (d *demonstration) counters(ctx context.Context) error {
	d.out.printf("\nEvery record is accounted for: in = used + filtered + late + dead-lettered.\n\n")
	g := &output.Table{Header: []string{"QUERY", "IN", "USED", "FILTERED", "LATE", "DEAD", "ROWS OUT"}}
	for _, name := range []string{byDay, bySchedule, visibility} {
		q, err := d.Queries().Get(ctx, name)
		if err != nil {
			return err
		}
		r := q.Rows
		if r.In != r.Used+r.Filtered+r.Late+r.Dead {
			return fmt.Errorf("query %s does not account for every record: %+v", name, r)
		}
		g.Add(name, r.In, r.Used, r.Filtered, r.Late, r.Dead, r.Out)
	}
	d.out.table(g)
	d.out.printf("  The last day stays open: it closes when a flight of a later day comes.\n")
	return nil
}

// worst prints the results with the longest average delay.
func (d *demonstration) worst(context.Context) error {
	days := slices.DeleteFunc(slices.Clone(d.days), func(r dayRow) bool { return r.Average == nil })
	slices.SortStableFunc(days, func(a, b dayRow) int { return cmp.Compare(*b.Average, *a.Average) })
	d.out.printf("\nOf the %s of %s, the five worst days (delays in minutes):\n\n", output.Plural(len(d.days), "row"), byDay)
	g := &output.Table{Header: []string{"DAY (UTC)", "AIRPORT", "FLIGHTS", "AVERAGE", "LEAST", "WORST"},
		Right: map[int]bool{3: true, 4: true, 5: true}}
	for _, r := range days[:min(5, len(days))] {
		g.Add(date(r.Day), r.Airport, r.Flights, minutes(r.Average), minutes(r.Least), minutes(r.Worst))
	}
	d.out.table(g)
	return nil
}

// late prints rows that arrived after their window had closed.
func (d *demonstration) late(ctx context.Context) error {
	page, err := d.Queries().Rows(ctx, bySchedule, client.Late, 0, 3)
	if err != nil {
		return err
	}
	d.out.printf("\nThe first late rows of %s: scheduled for a day that was closed when they left.\n\n", bySchedule)
	g := &output.Table{Header: []string{"OFFSET", "FLIGHT", "SCHEDULED", "LEFT", "WATERMARK", "CLOSED WINDOW"}}
	for _, text := range page.Rows {
		var l logs.Reject
		if err := cli.DecodeResponse(text, &l); err != nil {
			return err
		}
		var f struct {
			Carrier string `json:"carrier"`
			Flight  int64  `json:"flight"`
			Dep     int64  `json:"dep"`
		}
		if err := cli.DecodeResponse(l.Value, &f); err != nil {
			return err
		}
		g.Add(output.Optional(l.Offset), fmt.Sprintf("%s %d", f.Carrier, f.Flight), minute(l.EventTime), minute(f.Dep),
			minute(l.Watermark), date(l.WindowStart))
	}
	d.out.table(g)
	return nil
}

// gusts prints the first rows of the query low_visibility.
func (d *demonstration) gusts(ctx context.Context) error {
	page, err := d.Queries().Rows(ctx, visibility, client.Results, 0, 3)
	if err != nil {
		return err
	}
	d.out.printf("\nThe first rows of %s:\n\n", visibility)
	g := &output.Table{Header: []string{"TIME (UTC)", "AIRPORT", "VISIBILITY (mi)", "GUSTS (mph)"},
		Right: map[int]bool{2: true, 3: true}}
	for _, text := range page.Rows {
		var row struct {
			Time    int64       `json:"time"`
			Airport string      `json:"airport"`
			Visib   json.Number `json:"visib"`
			Gust    any         `json:"wind_gust"`
		}
		if err := cli.DecodeResponse(text, &row); err != nil {
			return err
		}
		g.Add(minute(row.Time), row.Airport, row.Visib, row.Gust)
	}
	d.out.table(g)
	return nil
}

// printNextSteps prints what to try next.
func (d *demonstration) printNextSteps() error {
	if len(d.days) == 0 {
		return errors.New("the queries gave no rows")
	}
	base := d.url
	if d.once {
		base = "http://127.0.0.1:1109"
		d.out.printf("\nWithout --once the node stays. Then open the console at %s, or try:\n\n", base)
	} else {
		d.out.printf("\nThe node stays until Ctrl-C. Open the console at %s, or try:\n\n", base)
	}
	d.out.printf("  %s\n", strings.Join(demoCalls(base, len(d.days)), "\n  "))
	return nil
}

// demoCalls returns curl commands that the user can try, in order, against the demo node at the URL base. rows is the
// number of results that the query byDay has produced.
func demoCalls(base string, rows int) []string {
	return []string{
		"curl -s " + base + "/queries/" + bySchedule,
		"curl -s '" + base + "/queries/" + byDay + "/plan?format=text'",
		"curl -s '" + base + "/queries/" + bySchedule + "/late?limit=2'",
		"curl -s '" + base + "/broker/consume/flights/me/0?offset=32734'",
		"curl -s '" + base + "/broker/topics/flights_avro/records?limit=1'",
		"# a change of the table, and the totals that follow it:",
		"curl -s '" + base + "/broker/topics/" + board + `/produce?key=B6725' -d '{"status":"boarding","seats":200}'`,
		"curl -s " + base + "/queries/" + byStatus + "/view",
		"# a flight of a later day closes the last one, and its rows come:",
		"curl -s " + base + `/broker/topics/flights/produce -d '{"origin":"JFK","dep":1388707200000,"sched_dep":1388707200000,"dep_delay":0}'`,
		fmt.Sprintf("curl -sN '%s/queries/%s/results?offset=%d&follow=1&limit=2'", base, byDay, rows),
	}
}

func date(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.DateOnly) }

func minute(ms int64) string { return time.UnixMilli(ms).UTC().Format("2006-01-02 15:04") }

// minutes formats a delay, "-" if there is none.
func minutes(delay *float64) string {
	if delay == nil {
		return "-"
	}
	return fmt.Sprintf("%.1f", *delay)
}

// inFog is the query of the demonstration that joins two topics with different formats.
const inFog = "flights_in_fog"

// fogFlight is a result of the query inFog.
type fogFlight struct {
	Dep     int64       `json:"dep"`
	Airport string      `json:"airport"`
	Carrier string      `json:"carrier"`
	Flight  int64       `json:"flight"`
	Delay   int64       `json:"dep_delay"`
	Visib   json.Number `json:"visib"`
}

// fog appends the flights again as Avro and the weather as Protobuf, and joins them.
func (d *demonstration) fog(ctx context.Context) error {
	schema, err := examples.Format("flight.avsc")
	if err != nil {
		return err
	}
	avro, err := formats.AvroCodec(string(schema))
	if err != nil {
		return err
	}
	// The records carry no schema ID, so the console and new queries decode them with the topic's registered schema.
	if _, err := d.Schemas().Register(ctx, "flights_avro-value", client.Definition{Text: string(schema)}); err != nil {
		return err
	}
	if schema, err = examples.Format("weather.proto"); err != nil {
		return err
	}
	proto := client.Definition{Text: string(schema), Type: "PROTOBUF"}
	if _, err := d.Schemas().Register(ctx, "weather_protobuf-value", proto); err != nil {
		return err
	}
	protobuf, err := formats.ProtobufCodec(string(schema), "")
	if err != nil {
		return err
	}
	if err := d.send(ctx, "flights", "flights_avro", 4, avro); err != nil {
		return err
	}
	if err := d.send(ctx, "weather", "weather_protobuf", 3, protobuf); err != nil {
		return err
	}
	spec, err := examples.Format(inFog + ".json")
	if err != nil {
		return err
	}
	if _, err := d.Queries().Create(ctx, spec); err != nil {
		return fmt.Errorf("start %s: %w", inFog, err)
	}
	if err := d.await(ctx, inFog, func(q *client.Query) bool { return q.State == "completed" }); err != nil {
		return err
	}
	page, err := d.Queries().Rows(ctx, inFog, client.Results, 0, 0)
	if err != nil {
		return err
	}
	d.out.printf(`
The flights again as Avro, over 4 partitions, and the weather as Protobuf, over 3:
%s joins them by airport and hour. %s left in an hour with a
visibility of less than a quarter mile; the first of them:

`, inFog, output.Plural(len(page.Rows), "flight"))
	flights := make([]fogFlight, len(page.Rows))
	for i, text := range page.Rows {
		if err := cli.DecodeResponse(text, &flights[i]); err != nil {
			return err
		}
	}
	slices.SortFunc(flights, func(a, b fogFlight) int {
		return cmp.Or(cmp.Compare(a.Dep, b.Dep), cmp.Compare(a.Carrier, b.Carrier), cmp.Compare(a.Flight, b.Flight))
	})
	g := &output.Table{Header: []string{"LEFT (UTC)", "AIRPORT", "FLIGHT", "DELAY (min)", "VISIBILITY (mi)"},
		Right: map[int]bool{3: true, 4: true}}
	for _, f := range flights[:min(5, len(flights))] {
		g.Add(minute(f.Dep), f.Airport, fmt.Sprintf("%s %d", f.Carrier, f.Flight), f.Delay, f.Visib)
	}
	d.out.table(g)
	return nil
}

// send creates the topic dst and fills it with the example data of the topic src, encoded in the given format.
func (d *demonstration) send(ctx context.Context, src, dst string, partitions int, format *formats.Codec) error {
	if _, err := d.CreateTopic(ctx, dst, &partitions); err != nil {
		return err
	}
	topics, err := examples.Topics()
	if err != nil {
		return err
	}
	for _, topic := range topics {
		if topic.Name != src {
			continue
		}
		if _, err := topiccmd.Load(ctx, d.Client, dst, -1, format, bytes.NewReader(topic.Lines)); err != nil {
			return fmt.Errorf("load %s: %w", dst, err)
		}
	}
	return nil
}
