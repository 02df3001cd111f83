//go:build linux

package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"leat/client"
)

// spillLimit is the memory of the queries that spill. Their state is about 20 times as large.
const spillLimit = 32 << 20

// keyedLimit is the same for keyed state, which is the slowest on disk.
const keyedLimit = spillLimit / 4

// spillCase is a query whose state is large until its input ends.
type spillCase struct {
	name    string // for the flag -queries
	what    string
	limit   int // bytes
	records int // of each topic
	topics  []visitTopic
	members string // of the spec
}

func spillCases() []spillCase {
	visits := visitTopic{"visits", returningIDs, jsonVisits()}
	grouped := func(window, aggregate string) string {
		return `"source":` + visits.source("") + `,"group_by":["id"],"window":` + window +
			`,"aggregate":{"n":"count()","a":"` + aggregate + `(amount)"}`
	}
	joined := func(left, right *visitTopic, table, members string) string {
		return `"join":{"on":[["id","id"]],"left":` + left.source("") + `,"right":` + right.source(table) + members + "}"
	}
	const amounts = `,"select":{"left":"left.amount","right":"right.amount"}`
	avro, protobuf := visitTopic{"left", anyID, avroVisits()}, visitTopic{"right", newIDs, protobufVisits()}
	left, right := visitTopic{"left", earlierID, jsonVisits()}, visitTopic{"right", newIDs, jsonVisits()}
	const unbounded = `,"max_disk_bytes":"100GiB"`
	one := []visitTopic{visits}
	running := `"source":` + visits.source("") + `,"group_by":["id"],"aggregate":{"n":"count()","a":"sum(amount)"}`
	return []spillCase{
		{"tumbling", "tumbling window", spillLimit, 6_000_000, one, grouped(`{"tumbling":"1d"}`, "sum")},
		{"hopping", "hopping windows", spillLimit, 6_000_000, one, grouped(`{"hopping":"2d","every":"1d"}`, "sum")},
		{"stddev", "tumbling window with `stddev`", spillLimit, 4_400_000, one, grouped(`{"tumbling":"1d"}`, "stddev")},
		{"sessions", "sessions", spillLimit, 3_600_000, one, grouped(`{"session":"1d"}`, "sum")},
		{"windowed-join", "windowed join of Avro with Protobuf", spillLimit, 2_800_000, []visitTopic{avro, protobuf},
			joined(&avro, &protobuf, "", `,"window":{"tumbling":"1d"}`) +
				`,"window":{"tumbling":"1m"},"group_by":["right.amount"],"aggregate":{"n":"count()","a":"sum(left.amount)"}`},
		{"interval-join", "interval join", spillLimit, 2_100_000, []visitTopic{left, right},
			joined(&left, &right, "", `,"window":{"within":"1d"}`) + amounts},
		{"table-join", "join with a table", spillLimit, 3_400_000, []visitTopic{left, right},
			joined(&left, &right, `,"table":{"ttl":"1d"}`, "") + amounts},
		{"running", "running groups", keyedLimit, 1_500_000, one, running + unbounded},
		{"running-ttl", "running groups with `ttl`", keyedLimit, 950_000, one, running + `,"ttl":"1d"`},
		{"tables", "join of tables", keyedLimit, 250_000, []visitTopic{left, right},
			`"join":{"on":[["id","id"]],"left":` + left.table("ts") + `,"right":` + right.table("id") + "}" +
				amounts + unbounded},
		{"lag", "rows that `lag` holds back", spillLimit, 2_400_000, one,
			`"source":` + visits.source(`,"max_out_of_orderness":"1d"`) +
				`,"lag":{"by":["amount"],"values":{"before":"ts"},"within":"1h"},"select":{"id":"id","before":"before"}`},
	}
}

// spillRun is what a query has taken on a node that was started for it.
type spillRun struct {
	took, cpu   time.Duration
	peak, state int64 // the highest resident memory of the node, and the largest state that the status has shown
	spilled     bool
	end         client.Query
}

// spilling measures each kind of state at 20 times the limit on its memory, beside the same query with ample memory.
// Each is measured once, because it takes long.
func (e *engineBench) spilling() error {
	for _, c := range spillCases() {
		if e.queries != "" && !slices.Contains(strings.Split(e.queries, ","), c.name) {
			continue
		}
		if err := e.spillOne(&c); err != nil {
			return fmt.Errorf("%s: %w", c.what, err)
		}
	}
	return nil
}

func (e *engineBench) spillOne(c *spillCase) error {
	dir, files := filepath.Join(e.data, "spill"), filepath.Join(e.data, "spill-files")
	defer os.RemoveAll(dir)
	defer os.RemoveAll(files)
	limit, besideFlink := int64(e.scaled(c.limit)), c.name == "tumbling" && !e.alone
	if err := e.fillForSpill(c, dir, files, besideFlink); err != nil {
		return err
	}
	inMemory, err1 := e.runToSpill(c, dir, ampleMemory)
	onDisk, err2 := e.runToSpill(c, dir, limit)
	switch x, y := inMemory.end, onDisk.end; {
	case err1 != nil || err2 != nil:
		return errors.Join(err1, err2)
	case inMemory.spilled || !onDisk.spilled:
		return fmt.Errorf("on disk with ample memory: %v; with the limit: %v", inMemory.spilled, onDisk.spilled)
	case x.Rows != y.Rows || x.Rows.Out == 0:
		return fmt.Errorf("the counts are %+v in memory, and %+v on disk", x.Rows, y.Rows)
	}
	r := row{
		what: "state on disk: " + c.what, rate: amount(float64(onDisk.end.Rows.In)/onDisk.took.Seconds()) + " events/s",
		against: fmt.Sprintf("%.1f times the processor time in memory, %d MiB at the peak, state of %.0f times the limit",
			onDisk.cpu.Seconds()/inMemory.cpu.Seconds(), onDisk.peak>>20, float64(inMemory.state)/float64(limit)),
	}
	if besideFlink {
		// Flink does not start with less memory for RocksDB.
		text, err := e.besideRocksDB("Visits", files, max(limit, spillLimit), onDisk.took)
		if err != nil {
			return err
		}
		r.against += text
	}
	e.report.add(r)
	return nil
}

// fillForSpill makes a data directory with the topics of a case. With copies, it also writes the records to files.
func (e *engineBench) fillForSpill(c *spillCase, dir, files string, copies bool) error {
	node, err := startLeat(e.ctx, e.binary, dir)
	if err != nil {
		return err
	}
	defer node.stop()
	var each func([]byte) error
	if copies {
		calls := 0
		each = func(lines []byte) error {
			calls++
			return appendToFile(filepath.Join(files, "visits", strconv.Itoa(calls%2)), lines)
		}
	}
	for i := range c.topics {
		if err := e.fillVisits(node, &c.topics[i], e.scaled(c.records), each); err != nil {
			return err
		}
	}
	return nil
}

// runToSpill starts a node with a limit on the state of its query, runs that query to its end, and deletes it.
func (e *engineBench) runToSpill(c *spillCase, dir string, limit int64) (r spillRun, err error) {
	node, err := startLeat(e.ctx, e.binary, dir, "--max-state-bytes", strconv.FormatInt(limit*3/2, 10))
	if err != nil {
		return r, err
	}
	defer node.stop()
	syscall.Sync() // otherwise the query would share the disk with earlier writes
	const name = "measured"
	before, err1 := node.cpu()
	began := time.Now()
	_, err2 := node.client.Queries().Create(e.ctx, []byte(`{"name":"`+name+`",`+c.members+"}"))
	if err := errors.Join(err1, err2); err != nil {
		return r, err
	}
	r.end, err = e.await(node, name, func(q *client.Query) bool {
		r.state, r.spilled = max(r.state, q.StateBytes), r.spilled || q.StateSpilled
		return done(q, "")
	})
	r.took = time.Since(began)
	after, err1 := node.cpu()
	r.cpu = after - before
	r.peak, err2 = node.peakBytes()
	_, err3 := node.client.Queries().Delete(e.ctx, name)
	return r, errors.Join(err, err1, err2, err3)
}
