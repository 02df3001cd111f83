package simquery

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"leat/internal/testenv"
	"leat/log/bus"
	"leat/tests/sim"
)

const pollEvery = 400 * time.Millisecond

// Log is the path of a sequence of rows that is read by offset.
type Log string

// Results returns the log of a query's results.
func Results(query string) Log { return Log("/queries/" + query + "/results") }

// Topic returns the log of the first partition of a topic.
func Topic(name string) Log { return Log("/broker/consume/" + name + "/reader/0") }

// read returns the rows that a node has from an offset on, or the first page of them. If the node says that it is
// stale because of an outage, it also returns an error.
func (l Log) read(client *sim.Client, n *sim.Node, offset int64) (rows []string, next int64, err error) {
	var page struct {
		Rows     []json.RawMessage
		Messages []struct{ Value string }
		Next     int64 `json:"next_offset"`
		Stale    *struct{ Reason, Message string }
	}
	err = client.CallAt(n, "GET", fmt.Sprintf("%s?offset=%d&limit=10000", l, offset), "").Decode(&page)
	for _, row := range page.Rows {
		rows = append(rows, string(row))
	}
	for _, m := range page.Messages {
		rows = append(rows, m.Value)
	}
	if page.Stale != nil && slices.Contains(bus.Reasons(), bus.Reason(page.Stale.Reason)) {
		err = fmt.Errorf("%s%s is stale: %s", n, l, page.Stale.Message)
	}
	return rows, max(offset, page.Next), err
}

// ReadAll returns all rows that a node has, once there are at least atLeast.
func (l Log) ReadAll(c *sim.Cluster, n *sim.Node, atLeast int) (all []string) {
	c.T.Helper()
	var offset int64
	testenv.Succeeds(c.T, fmt.Sprintf("%s%s has %d rows", n, l, atLeast), func() error {
		rows, next, err := l.read(c.Admin, n, offset)
		all, offset = append(all, rows...), next
		if err == nil && (len(rows) > 0 || len(all) < atLeast) {
			err = fmt.Errorf("it has %d", len(all))
		}
		return err
	})
	return all
}

// Reader follows a log through any node. It leaves one only after an error or "stale", so a node that hides its outage
// stops its progress.
type Reader struct {
	cluster  *sim.Cluster
	log      Log
	rows     []string
	offset   int64
	caughtUp bool // the last poll has reached the end of the log on the client's node
}

// Follow starts a client that reads a log. Its progress is a row that was written after its previous poll.
func Follow(c *sim.Cluster, name string, log Log) *Reader {
	r := &Reader{cluster: c, log: log}
	c.Go(name, pollEvery, r.poll)
	return r
}

func (r *Reader) poll(client *sim.Client) error {
	n, wasCaughtUp := client.Node(), r.caughtUp
	rows, next, err := r.log.read(client, n, r.offset)
	r.rows, r.offset, r.caughtUp = append(r.rows, rows...), next, true
	if err != nil {
		client.FailOver()
		r.caughtUp = false
	}
	if err == nil && (len(rows) == 0 || !wasCaughtUp) {
		err = fmt.Errorf("%s%s has no new rows at offset %d", n, r.log, r.offset)
	}
	return err
}

// Final returns the rows of the log, once there are at least atLeast. It checks that all nodes have them in the same
// order, and that they begin with the rows that the reader has seen. The clients must have stopped.
func (r *Reader) Final(atLeast int) []string {
	for _, n := range r.cluster.Nodes() {
		rows := r.log.ReadAll(r.cluster, n, max(atLeast, len(r.rows)))
		if err := Diff(rows[:len(r.rows)], r.rows); err != nil {
			r.cluster.Fatalf("%s%s differs from what was read before: %v", n, r.log, err)
		}
		r.rows = rows
	}
	r.cluster.Logf("%s has %d rows on all nodes", r.log, len(r.rows))
	return r.rows
}

// Expect is Final, and checks that the log has exactly the wanted rows, in any order.
func (r *Reader) Expect(want []string) []string {
	got := r.Final(len(want))
	if err := Diff(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))); err != nil {
		r.cluster.Fatalf("%s, sorted: %v", r.log, err)
	}
	return got
}

// Diff returns an error with the first difference between two lists of rows, or nil if they are equal.
func Diff(got, want []string) error {
	if slices.Equal(got, want) {
		return nil
	}
	i := 0
	for i < len(got) && i < len(want) && got[i] == want[i] {
		i++
	}
	return fmt.Errorf("got %d rows, want %d; from row %d on:\ngot  %.300s\nwant %.300s",
		len(got), len(want), i, got[i:min(i+3, len(got))], want[i:min(i+3, len(want))])
}
