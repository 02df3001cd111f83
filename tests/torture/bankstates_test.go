package torture

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"leat/internal/testenv"
)

// figures is a row of a table or a query with its numbers.
type figures map[string]int64

// report is a query over the tables of a bank, with a sink to a table of the same name.
type report struct {
	name, source string
	spec         string
	expected     string        // SQL for its rows
	order        string        // a member that tells its rows apart
	pause        time.Duration // between two reads
	// sums is SQL that adds up the sink, check tests the result of that or a page of the view.
	sums  string
	check func(page []figures, whole bool) error

	// shown is set once all nodes and the sink have had rows. They may never be empty after that.
	shown         atomic.Bool
	views, tables atomic.Int64 // that were checked
}

// totalReport adds up all three tables in stages. It has one row.
func totalReport(source string) *report {
	return &report{
		name: "total", source: source, order: "one", pause: 20 * time.Millisecond,
		spec: fmt.Sprintf(`"with":{
			"c":{"source":{"topic":"%[1]s.checking","table":true},"aggregate":{"n":"count()","sum":"sum(balance)","mark":"max(mark)"}},
			"s":{"source":{"topic":"%[1]s.savings","table":true},"aggregate":{"n":"count()","sum":"sum(balance)"}},
			"l":{"source":{"topic":"%[1]s.ledger","table":true},"aggregate":{"n":"count()","sum":"sum(amount)"}}},
			"join":[{"left":{"query":"c"},"right":{"query":"s"}},{"as":"ledger","right":{"query":"l"}}],
			"select":{"one":"1","accounts":"left.n + right.n","checking":"left.sum","savings":"right.sum","mark":"left.mark",
				"entries":"ledger.n","moved":"ledger.sum ?? 0"},
			"sink":{"postgres":"bank","table":"total","key":"one"}`, source),
		expected: `SELECT 1 AS one, c.n + s.n AS accounts, c.sum AS checking, s.sum AS savings, mark, l.n AS entries, l.sum AS moved
			FROM (SELECT count(*) n, sum(balance), max(mark) mark FROM checking) c, (SELECT count(*) n, sum(balance) FROM savings) s,
				(SELECT count(*) n, sum(amount) FROM ledger) l`,
		sums: `SELECT * FROM total`,
		check: func(page []figures, _ bool) error {
			const opening = owners * openingBalance
			if f := page[0]; len(page) != 1 || f["accounts"] != 2*owners || f["checking"] != opening-f["moved"] ||
				f["savings"] != opening+f["moved"] {
				return fmt.Errorf("%v; each table began with %d", page, opening)
			}
			return nil
		},
	}
}

// ownersReport joins the accounts of each owner. It has many rows.
func ownersReport(source string) *report {
	return &report{
		name: "owners", source: source, order: "owner", pause: 100 * time.Millisecond,
		spec: fmt.Sprintf(`"join":{"on":[["owner","owner"]],
				"left":{"topic":"%[1]s.checking","table":true},"right":{"topic":"%[1]s.savings","table":true}},
			"group_by":[{"owner":"left.owner"}],
			"aggregate":{"n":"count()","checking":"sum(left.balance)","savings":"sum(right.balance)","mark":"max(left.mark)",
				"id":"max(left.id)","note":"max(len(left.note))"},
			"sink":{"postgres":"bank","table":"owners","key":"owner"}`, source),
		expected: `SELECT owner, 1 AS n, c.balance AS checking, s.balance AS savings, c.mark, c.id, length(c.note) AS note
			FROM checking c JOIN savings s USING (owner)`,
		sums: fmt.Sprintf(`SELECT min(owner) AS owner, sum(n) AS n, sum(checking) AS checking, sum(savings) AS savings,
			max(mark) AS mark FROM owners GROUP BY owner::int / %d ORDER BY 1`, branchOwners),
		check: func(page []figures, whole bool) error {
			counts, totals := map[int64]int64{}, map[int64]int64{}
			for _, f := range page {
				counts[f["owner"]/branchOwners] += f["n"]
				totals[f["owner"]/branchOwners] += f["checking"] + f["savings"]
			}
			for branch, n := range counts {
				if n != branchOwners || totals[branch] != 2*branchOwners*openingBalance || whole && len(counts) != owners/branchOwners {
					return fmt.Errorf("the branches have the owners %v and the totals %v", counts, totals)
				}
			}
			return nil
		},
	}
}

// viewPage returns whole branches of the view, and the position of the next page or "".
func (q *report) viewPage(ctx context.Context, c *client, after string) (rows []figures, next string, err error) {
	query := url.Values{"order": {q.order}, "limit": {strconv.Itoa(2 * branchOwners)}}
	if after != "" {
		query.Set("after", after)
	}
	a := c.call(ctx, http.MethodGet, "/queries/"+q.name+"/view", query, "")
	if a.status != http.StatusOK {
		if _, err := a.result(); err != nil && a.status != http.StatusNotFound {
			return nil, "", fmt.Errorf("%w: %w", errWrongState, err)
		}
		return nil, "", fmt.Errorf("%d %.300s, %v", a.status, a.body, a.err)
	}
	var page struct {
		Rows []figures `json:"rows"`
		Next string    `json:"next"`
	}
	if err := a.read(&page); err != nil {
		return nil, "", fmt.Errorf("%w: %w", errWrongState, err)
	}
	return page.Rows, page.Next, nil
}

// rowsOf returns the rows of a statement whose columns are numbers.
func (s *session) rowsOf(ctx context.Context, statement string) (all []figures, err error) {
	rows, err := s.run(ctx, `SELECT row_to_json(r) FROM (`+statement+`) r`)
	for _, row := range rows {
		var f figures
		if err := json.Unmarshal(row[0], &f); err != nil {
			return nil, fmt.Errorf("%w: %s: %w", errWrongState, row[0], err)
		}
		all = append(all, f)
	}
	return all, err
}

var errWrongState = errors.New("a state that the database never had")

// watch reads the view from all nodes in turn, and the sink, until ctx ends or one of them is wrong.
func (q *report) watch(ctx context.Context, t *testing.T, c *client, s *session) {
	c.spread = true
	judge := func(what string, shown bool, count *atomic.Int64, rows []figures, err error) {
		switch {
		case err == nil && len(rows) > 0:
			count.Add(1)
			if err := q.check(rows, count == &q.tables); err != nil {
				t.Errorf("%s of %s has %v: %v", what, q.name, errWrongState, err)
			}
		case err == nil && shown:
			t.Errorf("%s of %s is empty", what, q.name)
		case errors.Is(err, errWrongState), shown && isMistake(err):
			t.Errorf("%s of %s: %v", what, q.name, err)
		}
	}
	for after := ""; ctx.Err() == nil && !t.Failed(); <-time.After(q.pause) {
		shown := q.shown.Load()
		rows, next, err := q.viewPage(ctx, c, after)
		judge("the view at "+c.url, shown && after == "", &q.views, rows, err)
		after = next
		rows, err = s.rowsOf(ctx, q.sums)
		judge("the sink", shown, &q.tables, rows, err)
	}
}

// await waits until the sink has a mark, and so do the views at the given nodes.
func (q *report) await(t *testing.T, s *session, mark int, nodes ...*client) {
	t.Helper()
	has := func(rows []figures, err error) error {
		if err == nil && (len(rows) == 0 || rows[0]["mark"] < int64(mark)) {
			err = fmt.Errorf("it begins with %v", rows[:min(1, len(rows))])
		}
		return err
	}
	patiently(t, fmt.Sprintf("the sink of %s has mark %d", q.name, mark), func() error {
		return has(s.rowsOf(t.Context(), "SELECT mark FROM "+q.name+" ORDER BY "+q.order+" LIMIT 1"))
	})
	for _, c := range nodes {
		patiently(t, fmt.Sprintf("the view of %s at %s has mark %d", q.name, c.url, mark), func() error {
			rows, _, err := q.viewPage(t.Context(), c, "")
			return has(rows, err)
		})
	}
}

// patiently is testenv.Succeeds with fewer attempts. It ends the test as soon as a reader has found an error.
func patiently(t *testing.T, what string, check func() error) {
	t.Helper()
	testenv.Succeeds(t, what, func() error {
		if t.Failed() {
			t.FailNow()
		}
		err := check()
		if err != nil {
			<-time.After(20 * time.Millisecond)
		}
		return err
	})
}

// compare checks that the sink and the views have the rows that the database computes. Nothing may change meanwhile.
func (q *report) compare(t *testing.T, s *session, nodes []*client) {
	t.Helper()
	want, err := s.rowsOf(t.Context(), q.expected+" ORDER BY 1")
	if err != nil {
		t.Fatal(err)
	}
	same := func(what string, got []figures, err error) {
		if err != nil || len(got) != len(want) {
			t.Fatalf("%s of %s has %d rows, want %d: %v", what, q.name, len(got), len(want), err)
		}
		for i := range got {
			if !maps.Equal(got[i], want[i]) {
				t.Fatalf("%s of %s has %v, want %v", what, q.name, got[i], want[i])
			}
		}
	}
	got, err := s.rowsOf(t.Context(), "SELECT * FROM "+q.name+" ORDER BY "+q.order)
	same("the sink", got, err)
	for _, c := range nodes {
		var all, rows []figures
		for after, first := "", true; first || after != ""; first = false {
			from := after
			patiently(t, "a page of the view is read", func() (err error) {
				rows, after, err = q.viewPage(t.Context(), c, from)
				return err
			})
			all = append(all, rows...)
		}
		same("the view at "+c.url, all, nil)
	}
}

// change is a record of a source.
type change struct {
	Offset  int64             `json:"offset"`
	Key     string            `json:"key"`
	Value   string            `json:"value"`
	Headers map[string]string `json:"headers"`
}

// changesOf calls visit for the records of a topic from an offset on.
func changesOf(t *testing.T, c *client, topic string, from int64, visit func(change)) {
	t.Helper()
	for {
		var page struct {
			Messages []change `json:"messages"`
		}
		query := url.Values{"offset": {fmt.Sprint(from)}, "limit": {"1000"}}
		if err := c.must(t, http.MethodGet, "/broker/consume/"+topic+"/check/0", query, "").read(&page); err != nil {
			t.Fatal(err)
		}
		if len(page.Messages) == 0 {
			return
		}
		for _, m := range page.Messages {
			visit(m)
			from = m.Offset + 1
		}
	}
}

// compareTopic checks that the newest records of a topic are the rows of a table. It returns how many records compaction
// has removed.
func compareTopic(t *testing.T, c *client, s *session, source, table, key string) (removed int64) {
	t.Helper()
	got, next := map[string]string{}, int64(0)
	changesOf(t, c, source+"."+table, 0, func(m change) {
		removed, next = removed+m.Offset-next, m.Offset+1
		got[m.Key] = m.Value
		if m.Value == "" {
			delete(got, m.Key)
		}
	})
	want, err := s.run(t.Context(), fmt.Sprintf(`SELECT %s, row_to_json(r) FROM %s r`, key, table))
	if err != nil || len(got) != len(want) {
		t.Fatalf("%s.%s at %s has %d keys, want %d: %v", source, table, c.url, len(got), len(want), err)
	}
	for _, row := range want {
		if have := got[string(row[0])]; have != string(row[1]) {
			t.Fatalf("%s.%s at %s has %.200s for key %s, want %.200s", source, table, c.url, have, row[0], row[1])
		}
	}
	return removed
}

// checkLedger checks that the topic has one record for each row of the ledger from an offset on, in the order of the
// commits, and returns their number. If compaction has removed the first of two equal records, the offsets have a gap.
func checkLedger(t *testing.T, c *client, source string, from int64) (records int64) {
	t.Helper()
	var last int64
	changesOf(t, c, source+".ledger", from, func(m change) {
		n, err := strconv.ParseInt(m.Key, 10, 64)
		if err != nil || m.Offset != from+records || m.Headers["op"] != "insert" || records > 0 && n != last+1 {
			t.Fatalf("%s.ledger has %+v where offset %d and the row after %d are due", source, m, from+records, last)
		}
		last, records = n, records+1
	})
	return records
}
