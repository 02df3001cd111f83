package nexmark

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"

	"leat/internal/testenv"
	"leat/queries/engine"
	"leat/queries/plan"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/spec/sqltable"
	"leat/queries/stored/checkpoint"
)

// stream is events over several partitions, around a midnight and out of order by up to
// a second, which the queries allow for.
type stream struct {
	*fakebus.Bus
	people, auctions, bids []event
	cameIn                 []int64 // append times of the bids
}

const streamPartitions = 4

func newStream(t *testing.T) *stream {
	t.Helper()
	const (
		events = 24_000
		rate   = 200
		chunk  = 50 // events that are appended at a time
	)
	s := &stream{Bus: fakebus.New()}
	for _, kind := range []Kind{Person, Auction, Bid} {
		if err := s.CreateTopic(kind.Topic(), streamPartitions); err != nil {
			t.Fatal(err)
		}
	}
	g := Generator{Rate: rate, StartMs: 16631*dayMs - events/rate*msPerSecond/2, Disorder: rate}
	var values [Bid + 1][streamPartitions][][]byte
	for n := range int64(events) {
		came := 1_700_000_000_000 + n/chunk*chunk*7
		text, kind := g.Append(nil, n)
		p := n / 3 % streamPartitions
		values[kind][p] = append(values[kind][p], text)
		e := decode(t, text)
		switch kind {
		case Person:
			s.people = append(s.people, e)
		case Auction:
			s.auctions = append(s.auctions, e)
		default:
			s.bids, s.cameIn = append(s.bids, e), append(s.cameIn, came)
		}
		if n%chunk < chunk-1 {
			continue
		}
		s.SetTime(came)
		for kind := range values {
			for p, list := range values[kind] {
				if len(list) == 0 {
					continue
				}
				if err := s.Append(Kind(kind).Topic(), int32(p), list...); err != nil {
					t.Fatal(err)
				}
				values[kind][p] = nil
			}
		}
	}
	return s
}

// spec is the query of a name.
func spec(t testing.TB, name string) Spec {
	t.Helper()
	specs, err := Specs()
	if err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(specs, func(s Spec) bool { return s.Name == name })
	if i < 0 {
		t.Fatalf("there is no spec %q", name)
	}
	return specs[i]
}

// run runs a spec over all there is. No row may be late or dead.
func (s *stream) run(t testing.TB, id string, body []byte) []string {
	t.Helper()
	plan, _, problems := plan.Names{Topics: s, SQLTables: tables{}}.Compile(t.Context(), body)
	if len(problems) > 0 {
		t.Fatalf("%s: %v", body, problems)
	}
	err := engine.NewJob(engine.Config{
		ID: id, Owner: "test", Shard: fakebus.DataShard, Plan: plan, Topics: s, Docs: s, Clock: querytest.BubbleClock{},
		Values:  sideInput(),
		Options: engine.Options{ReadSeed: 1, BatchRows: 512},
	}).Run(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	got, err := querytest.WrittenBy(s, id)
	if err != nil {
		t.Fatal(err)
	}
	saved, _, err := checkpoint.Load(s, fakebus.DataShard, id)
	if err != nil {
		t.Fatal(err)
	}
	if n := saved.Rows; n.In != n.Used+n.Filtered || n.Out != int64(len(got.Results)) {
		t.Errorf("rows: %+v", n)
	}
	var rows []string
	for _, r := range got.Results {
		rows = append(rows, string(r))
	}
	return rows
}

// tables has a topic or a namespace for each name in a statement.
type tables struct{}

func (tables) Resolve(r sqltable.Request) (*sqltable.Definition, error) {
	if name, is := strings.CutPrefix(r.Name, "kv."); is {
		return sqltable.OfNamespace(name), nil
	}
	return &sqltable.Definition{Name: r.Name, Kind: sqltable.Topic, Topic: r.Name}, nil
}

// runSQL runs the statement for a query. A price that is a numeric loses the zeros at its end, which a float lacks.
func (s *stream) runSQL(t testing.TB, name string) []string {
	t.Helper()
	q := spec(t, name).InSQL()
	rows := s.run(t, q.Name, q.Bounded())
	for i, row := range rows {
		before, rest, _ := strings.Cut(row, `"price":`)
		if price, after, _ := strings.Cut(rest, ","); strings.Contains(price, ".") {
			rows[i] = before + `"price":` + strings.TrimSuffix(strings.TrimRight(price, "0"), ".") + "," + after
		}
	}
	return rows
}

// sideInput is what q13 looks up.
func sideInput() *fakebus.Values {
	v := &fakebus.Values{}
	for key, value := range SideInput {
		v.Put("side_input", key, `"`+value+`"`)
	}
	return v
}

// TestAgainstSQL runs the queries, as specs and as statements, and compares with what their SQL says.
func TestAgainstSQL(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	s := newStream(t)
	for _, c := range []struct {
		name  string
		check func(t *testing.T, rows []string)
	}{
		{"q0", func(t *testing.T, rows []string) { sameRows(t, each(s.bids, sqlQ0), rows) }},
		{"q1", func(t *testing.T, rows []string) { sameRows(t, each(s.bids, sqlQ1), rows) }},
		{"q2", func(t *testing.T, rows []string) { sameRows(t, each(s.bids, sqlQ2), rows) }},
		{"q3", func(t *testing.T, rows []string) { sameRows(t, sqlQ3(s.auctions, s.people), rows) }},
		{"q4", func(t *testing.T, rows []string) { sameRows(t, sqlQ4(s.auctions, s.bids), lastRows(rows)) }},
		{"q5", func(t *testing.T, rows []string) { oneOfEach(t, sqlQ5(s.bids), rows) }},
		{"q6", func(t *testing.T, rows []string) { sameRows(t, sqlQ6(s.auctions, s.bids), lastRows(rows)) }},
		{"q7", func(t *testing.T, rows []string) { oneOfEach(t, sqlQ7(s.bids), rows) }},
		{"q8", func(t *testing.T, rows []string) { sameRows(t, sqlQ8(s.people, s.auctions), rows) }},
		{"q9", func(t *testing.T, rows []string) { sameRows(t, sqlQ9(s.auctions, s.bids), rows) }},
		{"q11", func(t *testing.T, rows []string) { sameRows(t, sqlQ11(s.bids), rows) }},
		{"q12", func(t *testing.T, rows []string) { sameRows(t, sqlQ12(s.bids, s.cameIn), rows) }},
		{"q13", func(t *testing.T, rows []string) { sameRows(t, each(s.bids, sqlQ13), rows) }},
		{"q14", func(t *testing.T, rows []string) { sameRows(t, each(s.bids, sqlQ14), rows) }},
		{"q17", func(t *testing.T, rows []string) { sameRows(t, sqlQ17(s.bids), rows) }},
		{"q18", func(t *testing.T, rows []string) { sameRows(t, sqlQ18(s.bids), rows) }},
		{"q20", func(t *testing.T, rows []string) { sameRows(t, sqlQ20(s.bids, s.auctions), rows) }},
		{"q19", func(t *testing.T, rows []string) { sameRows(t, sqlQ19(s.bids), rows) }},
		{"q21", func(t *testing.T, rows []string) { sameRows(t, each(s.bids, sqlQ21), rows) }},
		{"q22", func(t *testing.T, rows []string) { sameRows(t, each(s.bids, sqlQ22), rows) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			rows := s.run(t, c.name, spec(t, c.name).Bounded())
			if len(rows) < 2 {
				t.Errorf("%d rows", len(rows))
			}
			c.check(t, rows)
			rows = s.runSQL(t, c.name)
			if c.name != "q12" {
				c.check(t, rows)
				return
			}
			var times []int64 // see statements.sql
			for _, b := range s.bids {
				times = append(times, b.DateTime)
			}
			sameRows(t, sqlQ12(s.bids, times), rows)
		})
	}
}

// TestDistinct runs the queries that count different values, as they are and with exact
// counts in the place of the approximate ones.
func TestDistinct(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	s := newStream(t)
	for name, want := range map[string][]string{"q15": sqlQ15(s.bids), "q16": sqlQ16(s.bids)} {
		approximate := spec(t, name).Bounded()
		exact := bytes.ReplaceAll(approximate, []byte("approx_count_distinct"), []byte("count_distinct"))
		sameRows(t, want, s.run(t, name+"_exact", exact))
		sameRows(t, want, s.runSQL(t, name))
		near(t, want, s.run(t, name, approximate))
	}
}

// near compares rows, in which numbers of bidders and auctions may be off by 4 % or 1.
func near(t *testing.T, want, got []string) {
	t.Helper()
	byKey := func(rows []string) map[string]map[string]any {
		all := map[string]map[string]any{}
		for _, text := range rows {
			var row map[string]any
			if err := json.Unmarshal([]byte(text), &row); err != nil {
				t.Fatal(err)
			}
			all[fmt.Sprint(row["channel"], row["day"])] = row
		}
		return all
	}
	wanted, given := byKey(want), byKey(got)
	if len(wanted) != len(given) || len(got) != len(want) {
		t.Fatalf("%d rows, want %d", len(got), len(want))
	}
	for key, row := range wanted {
		for name, value := range row {
			n, number := value.(float64)
			m, _ := given[key][name].(float64)
			if about := strings.HasSuffix(name, "_bidders") || strings.HasSuffix(name, "_auctions"); about && number && math.Abs(n-m) <= max(1, n*0.04) {
				continue
			}
			if given[key][name] != value {
				t.Errorf("%s: %s is %v, want %v", key, name, given[key][name], value)
			}
		}
	}
}

// lastRows returns the last of the changing rows with the same first member.
func lastRows(rows []string) []string {
	last := map[string]string{}
	for _, row := range rows {
		key, _, _ := strings.Cut(row, ",")
		last[key] = row
	}
	return slices.Collect(maps.Values(last))
}
