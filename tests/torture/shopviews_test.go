package torture

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
)

// shopQuery is a query over the shop, with all results that the database has had for it.
type shopQuery struct {
	name, spec string
	sql        string // computes its rows, see shop.resolve
	hasSink    bool   // to a table with its name

	mu     sync.Mutex
	states []string       // after each transaction, see canonicalRows
	shown  map[string]int // by "view" or "sink": the first of states that it may still show; absent before it has any
	seen   int            // the number of times that one of them has moved on
}

// shopQueries returns queries that combine tables, so that a result is wrong if one table is from another moment. The
// first one reads only the clock, which no migration touches.
func shopQueries() []*shopQuery {
	table := func(name string) string { return fmt.Sprintf(`{"topic":"shop.%s","table":true}`, name) }
	// withClock groups a table, and joins each group to the clock.
	withClock := func(name, group, sum string) *shopQuery {
		return &shopQuery{
			name: name + "_sums", hasSink: true,
			spec: fmt.Sprintf(`"with":{
				"g":{"source":%s,"group_by":[%q],"aggregate":{"n":"count()","total":"sum(%s)"}}},
				"join":{"on":[["0 + 1","id"]],"left":{"query":"g"},"right":%s},
				"select":{"k":"left.%[2]s","n":"left.n","total":"left.total","step":"right.step"},
				"sink":{"postgres":"shop","table":"%[5]s_sums","key":"k"}`, table(name), group, sum, table("clock"), name),
			sql: fmt.Sprintf(`SELECT %s AS k, count(*) AS n, sum(%s) AS total, (SELECT step FROM clock) FROM %s GROUP BY 1`,
				group, sum, name),
		}
	}
	orders := withClock("orders", "customer", "amount")
	orders.sql = strings.Replace(orders.sql, "sum(amount)", "sum({amount})", 1)
	return append([]*shopQuery{
		{name: "clock", spec: `"source":` + table("clock"), sql: `TABLE clock`},
		{name: "customers", spec: `"source":` + table("customers"), sql: `TABLE {customers}`},
		{name: "history", spec: `"source":` + table("history"), sql: `TABLE history`},
		{
			name: "names", hasSink: true,
			spec: fmt.Sprintf(`"join":{"on":[["0 + 1","id"]],"left":%s,"right":%s},
				"select":{"id":"left.id","name":"left.name","city":"left.city","tier":"left.tier","step":"right.step"},
				"sink":{"postgres":"shop","table":"names","key":"id"}`, table("customers"), table("clock")),
			sql: `SELECT c.id, name, {city} AS city, tier, step FROM {customers} c, clock`,
		},
		{
			name: "tiers", hasSink: true,
			spec: fmt.Sprintf(`"join":{"type":"left","on":[["customer","id"]],"left":%s,"right":%s},
				"group_by":[{"tier":"right.tier ?? 'none'"}],"aggregate":{"n":"count()","fees":"sum(left.fee)"},
				"sink":{"postgres":"shop","table":"tiers","key":"tier"}`, table("orders"), table("customers")),
			sql: `SELECT coalesce(tier::text, 'none') AS tier, count(*) AS n, sum(fee) AS fees
				FROM orders LEFT JOIN {customers} c ON c.id = customer GROUP BY 1`,
		},
		orders, withClock("sales", "day", "amount"), withClock("history", "kind", "amount"),
		withClock("visits", "page", "page"),
	}, shopSQLViews()...)
}

// asJSON returns SQL for the rows of a statement as one JSON array.
func asJSON(statement string) string {
	return "(SELECT coalesce(json_agg(r), '[]') FROM (" + statement + ") r)"
}

// canonicalRows returns the same text for all JSON arrays with the same rows, in any order.
func canonicalRows(array []byte) (string, error) {
	var rows []map[string]any
	if err := json.Unmarshal(array, &rows); err != nil {
		return "", fmt.Errorf("%w: %.300s: %w", errWrongState, array, err)
	}
	lines := make([]string, len(rows))
	for i, row := range rows {
		if note, ok := row["note"].(string); ok && len(note) > 16 { // keeps messages short
			row["note"] = fmt.Sprint(note[:8], len(note), note[len(note)-8:])
		}
		line, _ := json.Marshal(row) // it has been read from JSON
		lines[i] = string(line)
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n"), nil
}

// record adds a state. It has to be called before the transaction that leads to it commits.
func (q *shopQuery) record(array []byte) error {
	state, err := canonicalRows(array)
	q.mu.Lock()
	defer q.mu.Unlock()
	if n := len(q.states); n == 0 || q.states[n-1] != state {
		q.states = append(q.states, state)
	}
	return err
}

// check reads the view and the sink, and reports whether both have the last state. The error is errWrongState if one
// has a state that the database never had, or one that is older than what it has shown before.
func (q *shopQuery) check(ctx context.Context, c *client, s *session) (current bool, err error) {
	q.mu.Lock() // the reads of two callers could overtake each other
	defer q.mu.Unlock()
	a := c.call(ctx, http.MethodGet, "/queries/"+q.name+"/view", url.Values{"limit": {"1000"}}, "")
	var page struct{ Rows json.RawMessage }
	if a.status != http.StatusOK || a.read(&page) != nil {
		return false, fmt.Errorf("the view of %s: %d %.300s, %v", q.name, a.status, a.body, a.err)
	}
	if current, err = q.judge("view", page.Rows); err != nil || !q.hasSink {
		return current, err
	}
	rows, err := s.run(ctx, "SELECT "+asJSON("TABLE "+q.name))
	if err != nil {
		return false, fmt.Errorf("the sink of %s: %w", q.name, err)
	}
	also, err := q.judge("sink", rows[0][0])
	return current && also, err
}

func (q *shopQuery) judge(what string, array []byte) (current bool, err error) {
	state, err := canonicalRows(array)
	from, begun := q.shown[what]
	if err != nil || !begun && state == "" {
		return false, err
	}
	i := slices.Index(q.states[from:], state)
	if i < 0 {
		return false, fmt.Errorf("the %s of %s has %w (or state %d, after %d of %d):\n%s\nbefore that it had:\n%s\nnow:\n%s",
			what, q.name, errWrongState, slices.Index(q.states, state), from, len(q.states), state, q.states[from],
			q.states[len(q.states)-1])
	}
	if q.shown == nil {
		q.shown = map[string]int{}
	}
	q.shown[what] = from + i
	if i > 0 {
		q.seen++
	}
	return state == q.states[len(q.states)-1], nil
}
