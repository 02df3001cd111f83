//go:build linux

package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"
)

// joinQuery joins two topics of the same events, each event with itself.
const joinQuery = `"join":{"on":[["id","id"]],"window":{"tumbling":"10s"},
	"left":{"topic":"%[1]s","until":"end","event_time":"ts"},"right":{"topic":"%[2]s","until":"end","event_time":"ts"}},
	"select":{"id":"left.id","user":"left.user","amount":"right.amount"}`

// eventsToJoin is how many events each side of a join has.
const eventsToJoin = 500_000

// join measures a join of two topics on a node with one core, compared with a hand-written hash join.
func (e *engineBench) join() error {
	node, err := e.startOnOneCore()
	if err != nil {
		return err
	}
	defer node.kill()
	for _, topic := range []string{"left", "right"} {
		if err := e.fillEvents(node, topic, 1, eventsToJoin); err != nil {
			return err
		}
	}
	for _, topic := range []string{"sparse-left", "sparse-right"} {
		sparse := newEvents()
		sparse.apart = windowMs
		if err := e.fill(node, topic, 1, eventsToJoin, sparse); err != nil {
			return err
		}
	}
	text := newEvents().append(nil, eventsToJoin)
	all, err := alternate(e.rounds,
		contestant{"the loop", func() (outcome, error) { return joinLoop(text, text), nil }},
		contestant{"a join on one core", func() (outcome, error) {
			return e.runQuery(node, fmt.Sprintf(joinQuery, "left", "right"), "")
		}},
		contestant{"a join of sparse events", func() (outcome, error) {
			return e.runQuery(node, fmt.Sprintf(joinQuery, "sparse-left", "sparse-right"), "")
		}},
	)
	if err != nil {
		return err
	}
	e.report.add(
		eventRow("join of two topics in windows, 1 core", all[1],
			fmt.Sprintf("%.2f of a hash join written by hand", all[1].ratio(all[0]))),
		eventRow("the same join, one event to a window", all[2],
			fmt.Sprintf("%.2f of the join before", all[2].ratio(all[1]))))
	return nil
}

// tablesQuery joins two tables, and sums in groups what it has joined.
const tablesQuery = `"join":{"on":[["id","id"]],"left":{"topic":"rows-left",%[1]s"table":{"key":"id"}},
	"right":{"topic":"rows-right",%[1]s"table":{"key":"id"}}},
	"group_by":["left.user"],"aggregate":{"n":"count()","total":"sum(right.amount)"},"max_state_bytes":8000000000`

// rowsToJoin is how many rows each of the tables has.
const rowsToJoin = 1_000_000

// tables measures a join of two tables with groups on a node with one core, compared with hash tables written by hand.
func (e *engineBench) tables() error {
	node, err := e.startOnOneCore()
	if err != nil {
		return err
	}
	defer node.kill()
	for _, topic := range []string{"rows-left", "rows-right"} {
		if err := e.fillEvents(node, topic, 1, rowsToJoin); err != nil {
			return err
		}
	}
	text := newEvents().append(nil, rowsToJoin)
	contestants := []contestant{
		{"the hash tables", func() (outcome, error) {
			began := time.Now()
			newTables().lines(text, text)
			return outcome{perSecond: 2 * rowsToJoin / time.Since(began).Seconds()}, nil
		}},
		{"a join of tables", func() (outcome, error) {
			return e.runQuery(node, fmt.Sprintf(tablesQuery, `"until":"end",`), "")
		}},
	}
	rows := filepath.Join(e.data, "rows.json")
	if err := os.WriteFile(rows, text, 0o600); err != nil {
		return fmt.Errorf("write the rows for Flink: %w", err)
	}
	var flink *driver
	err = onCore(0, func() (err error) {
		flink, err = e.startFlink("Tables", "Serial", rows)
		return err
	})
	if err != nil {
		return err
	}
	if flink != nil {
		defer flink.stop()
		contestants = append(contestants, flink.job("", 2*rowsToJoin))
	}
	all, err := alternate(e.rounds, contestants...)
	if err != nil {
		return err
	}
	against := fmt.Sprintf("%.2f of hash tables written by hand", all[1].ratio(all[0]))
	if flink != nil {
		against += fmt.Sprintf(", %.1f of Flink SQL", all[1].ratio(all[2]))
	}
	e.report.add(eventRow("join of two tables of 1 M rows with groups, 1 core", all[1], against))
	return nil
}

// tablesMemory measures the memory that a join of two tables adds to a node.
func (e *engineBench) tablesMemory() error {
	used, state, err := e.memory(rowsToJoin, fmt.Sprintf(tablesQuery, ""), "rows-left", "rows-right")
	if err != nil {
		return err
	}
	const records = 2 * rowsToJoin * eventBytes
	e.report.add(row{
		what: "memory for the join of two tables of 1 M rows", rate: fmt.Sprintf("%d MiB", used>>20),
		against: fmt.Sprintf("%.1f times its state, %d MiB, and %.1f times the records, %d MiB",
			float64(used)/float64(state), state>>20, float64(used)/records, records>>20),
	})
	return nil
}

// tables are the hand-written join of tables. A change of either side changes the total of its user at once.
type tables struct {
	users   map[string]string  // of the left rows, by id
	amounts map[string]float64 // of the right rows, by id
	totals  map[string]*total  // by user
}

type total struct {
	rows   int
	amount float64
}

func newTables() *tables {
	return &tables{users: map[string]string{}, amounts: map[string]float64{}, totals: map[string]*total{}}
}

func (t *tables) lines(left, right []byte) {
	for len(left) > 0 || len(right) > 0 {
		var line []byte
		if len(left) > 0 {
			line, left = cutLine(left)
			t.change(line, true)
		}
		if len(right) > 0 {
			line, right = cutLine(right)
			t.change(line, false)
		}
	}
}

func (t *tables) change(line []byte, left bool) {
	id := textOf(line, `"id":"`)
	t.count(id, -1)
	if left {
		t.users[string(id)] = string(textOf(line, `"user":"`))
	} else {
		t.amounts[string(id)], _ = decimal(line, bytes.Index(line, []byte(`"amount":`))+len(`"amount":`))
	}
	t.count(id, 1)
}

// count adds the joined row of an id to its group, or retracts it.
func (t *tables) count(id []byte, sign int) {
	user, ok := t.users[string(id)]
	amount, both := t.amounts[string(id)]
	if !ok || !both {
		return
	}
	of := t.totals[user]
	if of == nil {
		of = &total{}
		t.totals[user] = of
	}
	of.rows += sign
	of.amount += float64(sign) * amount
}

func joinLoop(left, right []byte) outcome {
	began := time.Now()
	newPairs().lines(left, right)
	return outcome{perSecond: 2 * eventsToJoin / time.Since(began).Seconds()}
}

// pairs is the hand-written join. Both sides are ordered by event time. It joins them window by window, with a map of
// the window's left events by id. Like sums, it relies on the exact form of the records.
type pairs struct {
	users map[string]string // users of the window's left events, by id
	out   []byte
	rows  int
}

func newPairs() *pairs { return &pairs{users: map[string]string{}} }

func (p *pairs) lines(left, right []byte) {
	for len(left) > 0 || len(right) > 0 {
		end := min(windowEnd(left), windowEnd(right))
		clear(p.users)
		for len(left) > 0 && eventTime(left) < end {
			var line []byte
			line, left = cutLine(left)
			p.users[string(textOf(line, `"id":"`))] = string(textOf(line, `"user":"`))
		}
		for len(right) > 0 && eventTime(right) < end {
			var line []byte
			line, right = cutLine(right)
			id := textOf(line, `"id":"`)
			if user, ok := p.users[string(id)]; ok {
				p.one(id, user, line)
			}
		}
	}
}

func (p *pairs) one(id []byte, user string, right []byte) {
	at := bytes.Index(right, []byte(`"amount":`)) + len(`"amount":`)
	amount, _ := decimal(right, at)
	p.out = append(append(append(p.out[:0], `{"id":"`...), id...), `","user":"`...)
	p.out = append(append(p.out, user...), `","amount":`...)
	p.out = append(strconv.AppendFloat(p.out, amount, 'f', -1, 64), '}')
	p.rows++
}

func cutLine(text []byte) (line, rest []byte) {
	end := bytes.IndexByte(text, '\n')
	return text[:end], text[end+1:]
}

// eventTime returns the time of the first event in text.
func eventTime(text []byte) int64 {
	ts, _ := wholeNumber(text, bytes.Index(text, []byte(`"ts":`))+len(`"ts":`))
	return ts
}

// windowEnd returns the end of the first event's window.
func windowEnd(text []byte) int64 {
	if len(text) == 0 {
		return 1 << 62
	}
	ts := eventTime(text)
	return ts - ts%windowMs + windowMs
}

// textOf returns the string that follows the first occurrence of mark.
func textOf(line []byte, mark string) []byte {
	at := bytes.Index(line, []byte(mark)) + len(mark)
	return line[at : afterText(line, at)-1]
}
