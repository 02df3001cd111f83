package oracle

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"strconv"
	"testing"

	"leat/connectors"
	"leat/internal/testenv"
	"leat/log"
	"leat/queries/plan"
	"leat/queries/querytest/fakebus"
)

// TestKeyOfEitherSide: a sink that knows the rows of a full join only by the key of either side has the join of the
// tables as they stand, also if a third table is joined before or after it.
func TestKeyOfEitherSide(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	eachCase(t, 60, func(seed uint64) error {
		if err := checkEitherKey(t.Context(), seed); err != nil {
			return fmt.Errorf("seed %d: %w", seed, err)
		}
		return nil
	})
}

// eitherKeyJoins are joins of three tables by key. row has x of the joined row of a key, given x in each table; 0
// stands for no row of that table.
var eitherKeyJoins = []struct {
	first, second, id string
	row               func(x [3]int) [3]int
}{
	{"full", "left", "left.key() ?? right.key()", func(x [3]int) [3]int {
		if x[0] == 0 {
			x[2] = 0
		}
		return x
	}},
	{"inner", "full", "third.key() ?? left.key()", func(x [3]int) [3]int {
		if x[0] == 0 || x[1] == 0 {
			x[0], x[1] = 0, 0
		}
		return x
	}},
}

func checkEitherKey(ctx context.Context, seed uint64) error {
	join, topics := eitherKeyJoins[seed%2], []string{"events", "others", thirdTopic}
	c := &Case{Seed: seed, Query: &Query{Topic: topics[0], Join: &Join{Topic: topics[1], Next: &Join{}}, Changes: true},
		Logs: make([][]Record, 3), Left: 1, Third: 1}
	e := &caseRun{Bus: fakebus.New(), c: c, s: newSchedule(c), held: &fakebus.Values{}}
	for _, topic := range topics {
		if err := e.CreateTopic(topic, 1); err != nil {
			return err
		}
	}
	compiled, _, problems := plan.Names{Topics: e, SinkKinds: connectors.SinkKinds()}.Compile(ctx, fmt.Appendf(nil, `{"name":"q","join":[
		{"type":%q,"on":[["key()","key()"]],
		 "left":{"topic":"events","table":true},"right":{"topic":"others","table":true}},
		{"type":%q,"on":[["left.key()","key()"]],"as":"third","right":{"topic":%q,"table":true}}],
		"select":{"id":%q,"x":"[left.x ?? 0, right.x ?? 0, third.x ?? 0]"},"sink":{"kv":"out","key":"id"}}`,
		join.first, join.second, thirdTopic, join.id))
	if err := problems.Fault(); err != nil {
		return err
	}
	e.plan = compiled
	e.Interfere(e.judge())
	g, tables := newGenerator(seed, 2, leaves{}), map[string][3]int{}
	for round := range 6 {
		for range 1 + g.IntN(12) {
			key, table := strconv.Itoa(g.IntN(3)), g.IntN(3)
			x := tables[key]
			x[table] = pick(g, 0, 0, 1, 2, 3)
			tables[key] = x
			var block log.Block
			var value []byte
			if x[table] != 0 {
				value = fmt.Appendf(nil, `{"x":%d}`, x[table])
			}
			block.Add([]byte(key), value)
			if err := e.AppendBlock(topics[table], 0, block); err != nil {
				return err
			}
			c.Logs[table] = append(c.Logs[table], Record{})
		}
		e.at = []log.Offset{-1, -1, -1}
		if err := e.run(ctx, &feeding{}); err != nil {
			return err
		}
		want := map[string][3]int{}
		for key, x := range tables {
			if row := join.row(x); row != [3]int{} {
				want[key] = row
			}
		}
		got, err := rowsByID(e)
		if err != nil {
			return err
		}
		if !maps.Equal(got, want) {
			return fmt.Errorf("after round %d the sink has %v, want %v", round, got, want)
		}
	}
	return nil
}

// rowsByID applies the result log as a sink with the key "id" does.
func rowsByID(e *caseRun) (map[string][3]int, error) {
	results, err := observe(e.Bus, queryID)
	if err != nil {
		return nil, err
	}
	rows := map[string][3]int{}
	for i, text := range results.rows {
		var row struct {
			ID string
			X  [3]int
		}
		if err := json.Unmarshal([]byte(text), &row); err != nil {
			return nil, err
		}
		rows[row.ID] = row.X
		if isWithdrawal(results.keys[i]) {
			delete(rows, row.ID)
		}
	}
	return rows, nil
}
