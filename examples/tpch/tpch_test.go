//go:build linux

package tpch

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math/big"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/testenv"
)

// round is a step of the test: the first one loads the tables, and the others change them.
type round struct {
	appends
	records int
	answers [Questions][]json.RawMessage // of Postgres, after the round
}

const rounds = 5

// TestAgainstPostgres compares the view of each query with the rows of Postgres after each round. By default the data
// is small and always the same, and the statements in SQL only follow the first two rounds. With LEAT_TPCH_SCALE the
// data has that scale, and the seed that LEAT_SEED selects.
func TestAgainstPostgres(t *testing.T) {
	testenv.Slow(t)
	views, err := os.ReadFile("questions.sql")
	if err != nil {
		t.Fatal(err)
	}
	seed, scale, fixed := chosenData(t)
	history := makeHistory(t, NewGenerator(seed, scale), string(views))
	ofSQL := history
	if fixed {
		ofSQL = history[:2]
	}
	for i := range Questions {
		t.Run(fmt.Sprint("q", i+1), func(t *testing.T) {
			if fixed { // other data may by chance have no answer to a question
				wantVariety(t, history, i)
			}
			synctest.Test(t, func(t *testing.T) { follow(t, history, i, Spec(i+1)) })
			synctest.Test(t, func(t *testing.T) { follow(t, ofSQL, i, SQL(i+1)) })
		})
	}
	if folder := os.Getenv(PublishedVariable); folder != "" {
		followPublished(t, folder, NewGenerator(seed, scale))
	}
	if !t.Failed() {
		t.Logf("summary: TPC-H: %d questions equal Postgres at scale %d with seed %d", Questions, scale, seed)
	}
}

func chosenData(t *testing.T) (seed uint64, scale int, fixed bool) {
	text := os.Getenv("LEAT_TPCH_SCALE")
	if text == "" {
		return 1, 1, true
	}
	scale, err := strconv.Atoi(text)
	if err != nil || scale < 1 {
		t.Fatalf("LEAT_TPCH_SCALE is %q, want a number from 1", text)
	}
	return testenv.Seed(t), scale, false
}

// followPublished gives the TPC's own statements to Postgres and to a node.
func followPublished(t *testing.T, folder string, g *Generator) {
	var all []Query
	views := "create index on lineitem (l_partkey);" // for the correlated subqueries
	for i := range Questions {
		q, statement, err := Published(folder, i+1)
		if err != nil {
			t.Fatal(err)
		}
		all, views = append(all, q), views+fmt.Sprintf("create view q%d as %s;", i+1, statement)
	}
	history := makeHistory(t, g, views)
	for i, q := range all {
		t.Run(fmt.Sprint("published q", i+1), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { follow(t, history, i, q) })
		})
	}
}

func makeHistory(t *testing.T, g *Generator, views string) []round {
	db, history, next := startDatabase(t, views), make([]round, rounds), g.Load
	for i := range history {
		r := &history[i]
		for _, table := range Tables() {
			changes := next(table)
			db.apply(t, table, changes)
			r.add(t, table, changes)
			r.records += len(changes)
		}
		r.answers, next = db.answers(t), g.Change
	}
	return history
}

// wantVariety checks that the data tests a question: there is an answer after the load, and the changes alter it.
func wantVariety(t *testing.T, history []round, question int) {
	first := sortedRows(t, history[0].answers[question])
	if len(first) == 0 || strings.Contains(first[0].exact, "<nil>") {
		t.Errorf("the first answer is empty: %s", history[0].answers[question])
	}
	differs := func(r round) bool { return difference(first, sortedRows(t, r.answers[question])) != "" }
	if !slices.ContainsFunc(history, differs) {
		t.Error("no change alters the answer")
	}
}

// follow runs the query for a question through all rounds. It restarts the node twice: between two rounds, and while
// the query is reading one.
func follow(t *testing.T, history []round, question int, q Query) {
	n, name := startNode(t), q.Name
	var spent [rounds]time.Duration
	var state int64
	for i, r := range history {
		began := processorTime(t)
		if i == 2 {
			n.stop()
			n.start()
		}
		n.append(r.appends)
		switch i {
		case 0:
			n.create(q)
		case 3:
			n.stop()
			n.start()
		}
		state, spent[i] = n.await(name).StateBytes, processorTime(t)-began
		if d := difference(sortedRows(t, n.view(name)), sortedRows(t, r.answers[question])); d != "" {
			t.Fatalf("%s, round %d: %s", name, i, d)
		}
	}
	if len(history) < rounds {
		return
	}
	t.Logf("%s: %d rows, %d bytes of state; processor time per record of all tables: %v in the load, %v in changes",
		name, len(history[rounds-1].answers[question]), state, spent[0]/time.Duration(history[0].records),
		(spent[1]+spent[4])/time.Duration(history[1].records+history[4].records))
}

func processorTime(t *testing.T) time.Duration {
	var used syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &used); err != nil {
		t.Fatal(err)
	}
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}

// row is a row of an answer. Leat and Postgres give averages and quotients different numbers of digits, so these may
// differ by a millionth. All other values must be equal.
type row struct {
	text      json.RawMessage
	exact     string // the names of all members and the other values, in a normal form
	quotients []*big.Rat
}

func isQuotient(member string) bool {
	return strings.HasPrefix(member, "avg_") || member == "share" || member == "percent"
}

func sortedRows(t *testing.T, texts []json.RawMessage) (rows []row) {
	t.Helper()
	for _, text := range texts {
		var members map[string]any
		decoder := json.NewDecoder(bytes.NewReader(text))
		decoder.UseNumber()
		if err := decoder.Decode(&members); err != nil {
			t.Fatal(err)
		}
		r := row{text: text}
		for _, name := range slices.Sorted(maps.Keys(members)) {
			value := members[name]
			if digits, is := value.(json.Number); is {
				exact, _ := new(big.Rat).SetString(string(digits)) // it reads every number of JSON
				value = exact
				if isQuotient(name) {
					value, r.quotients = "quotient", append(r.quotients, exact)
				}
			}
			r.exact += fmt.Sprintf("%s: %T %[2]v, ", name, value)
		}
		rows = append(rows, r)
	}
	slices.SortFunc(rows, func(a, b row) int { return strings.Compare(a.exact, b.exact) })
	return rows
}

// difference describes the first difference between two lists of rows. It returns "" if there is none.
func difference(got, want []row) string {
	near := func(a, b *big.Rat) bool {
		d := new(big.Rat).Sub(a, b)
		return d.Abs(d).Cmp(big.NewRat(1, 1_000_000)) <= 0
	}
	at := func(rows []row, i int) string {
		if i >= len(rows) {
			return "none"
		}
		return string(rows[i].text)
	}
	for i := range max(len(got), len(want)) {
		if i >= min(len(got), len(want)) || got[i].exact != want[i].exact ||
			!slices.EqualFunc(got[i].quotients, want[i].quotients, near) {
			return fmt.Sprintf("%d rows, want %d; row %d is\n%s, want\n%s", len(got), len(want), i, at(got, i), at(want, i))
		}
	}
	return ""
}
