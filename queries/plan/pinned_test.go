package plan

import (
	"bufio"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"os"
	"strings"
	"testing"

	"leat/connectors"
	"leat/internal/testenv"
	"leat/log/bus"
	"leat/queries/spec"
)

// pinnedQuery is a line of testdata/pinned.ndjson.gz: an example, a query that a release has stored, or a graph of the
// oracle. Its JSON fields are named as in the catalogue.
type pinnedQuery struct {
	Spec          json.RawMessage   `json:"spec"`
	Release       string            `json:"release"` // "" for a new query
	Reads         spec.Pinned       `json:"reads"`
	Tables        spec.PinnedTables `json:"tables"`
	Columns       []string          `json:"columns"`
	PushesFilters bool              `json:"pushes_filters"`
}

// TestPinnedPlans fails if the planner gives a query other operators, state numbers, stored columns, keys or messages.
// Stored queries depend on all but the messages. testdata/pinned.txt has a checksum for each query. To see what has
// changed, run the test with -v at both commits and compare the output. LEAT_UPDATE=1 writes the checksums.
//
// Releases up to 0.4 stored no list of stateful operators, and numbered them by position. So the state numbers of the
// queries with a Release must never change.
func TestPinnedPlans(t *testing.T) {
	t.Parallel()
	const sums = "testdata/pinned.txt"
	text, err := os.ReadFile(sums)
	if err != nil {
		t.Fatal(err)
	}
	want, queries := strings.Fields(string(text)), readPinned(t)
	var got []string
	update := os.Getenv("LEAT_UPDATE") != ""
	for i, q := range queries {
		if !update && i%testenv.Stride(5) != 0 {
			continue
		}
		description := q.describe(t.Context())
		if testing.Verbose() {
			t.Logf("%s\n%s", q.Spec, description)
		}
		sum := fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(description)))
		got = append(got, sum)
		if !update && (len(want) != len(queries) || sum != want[i]) {
			t.Fatalf("query %d has another plan: %s\n%s", i+1, q.Spec, description)
		}
	}
	if update {
		if err := os.WriteFile(sums, []byte(strings.Join(got, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

func readPinned(t *testing.T) (queries []pinnedQuery) {
	t.Helper()
	file, err := os.Open("testdata/pinned.ndjson.gz")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	lines, err := gzip.NewReader(bufio.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	for d := json.NewDecoder(lines); d.More(); {
		var q pinnedQuery
		if err := d.Decode(&q); err != nil {
			t.Fatal(err)
		}
		queries = append(queries, q)
	}
	return queries
}

// describe returns all that is pinned of a query.
func (q *pinnedQuery) describe(ctx context.Context) string {
	n := Names{Topics: everyTopic{}, SinkKinds: connectors.SinkKinds(), Others: q.Reads, Tables: q.Tables, Columns: q.Columns}
	n.Choices.OrderedJoins = true
	if q.Release != "" {
		n.Existing, n.Choices.KeepsFilters = true, !q.PushesFilters
	}
	p, warnings, problems := n.Compile(ctx, q.Spec)
	if p == nil {
		return "refused: " + problems.String()
	}
	partitions := make([]Partitions, len(p.Sources))
	for i := range partitions {
		partitions[i] = Partitions{Count: 1, Began: 1}
	}
	built, err := p.Build(partitions, nil, nil)
	if err != nil {
		return err.Error()
	}
	if parsed, _ := n.Parse(q.Spec); rowsText(parsed.Rows) != rowsText(p.last().rows) {
		return "without types, the rows are " + rowsText(parsed.Rows)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s\n%s\nstate numbers %v\nwarnings %q\n", p, built.Graph, built.Graph.StateNumbers(), warnings)
	describeRows(&b, p)
	for i := range p.Sinks {
		s := &p.Sinks[i]
		fmt.Fprintf(&b, "\nsink: all keys %t, unique %t, changes %t, retracts %t, follows %t", s.AllKeys, s.Unique, s.Changes,
			s.Withdraws, s.Follow)
		if id := s.Identity; id != nil {
			fmt.Fprintf(&b, ", identity %v %t %q", id.Paths, id.Partial, id.InDeletions)
		}
	}
	return b.String()
}

// describeRows writes the columns that each stage stores, and the keys of the results.
func describeRows(b *strings.Builder, p *Plan) {
	for _, s := range p.stages {
		var identity []int
		var fixed []bool
		if s.groups == nil {
			identity = s.layout.all(s.key)
		}
		if results, is := s.steps[len(s.steps)-1].(*resultStep); is {
			fixed = results.fixed
		}
		fmt.Fprintf(b, "stage %s: stores %q, identity %v, retractions have %v\n", s.Name, s.storedColumns(), identity, fixed)
	}
	last, w := p.query, p.AsWriter()
	var key []string
	for _, k := range w.Key {
		key = append(key, fmt.Sprintf("{%s %s}", k.Name, k.Path))
	}
	fmt.Fprintf(b, "results: key %v, members %q, table %t, partitioned %t, one row %t\nview %t", key, w.Members, w.Table,
		w.Partitioned, w.OneRow, last.Rows.HasView())
	for _, f := range last.Identity() {
		fmt.Fprintf(b, " %q", f.Name)
	}
}

// everyTopic has a topic of each name.
type everyTopic struct{ specTopics }

func (everyTopic) Topic(name string) (bus.Topic, bool) {
	return bus.Topic{Name: name, Partitions: 4}, true
}
