//go:build linux

package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"leat/client"
)

const (
	replacedGroups = 1_000_000 // keys of the query that replaceGroups replaces
	replaceMemory  = 1 << 30   // of its node, in bytes
	repeatedGroups = 50_000    // keys of the query that replaceOften replaces
	replacements   = 20
)

// replacedQuery is a query with running groups on a node of its own.
type replacedQuery struct {
	*engineBench
	node    *server
	dir     string
	records int
	specs   int // how many it has had
}

// startReplaced starts a node that has one record for each of some groups. The caller has to call stop.
func (e *engineBench) startReplaced(groups int) (*replacedQuery, error) {
	q := &replacedQuery{engineBench: e, dir: filepath.Join(e.data, "replace"), records: e.scaled(groups)}
	var err error
	if q.node, err = startLeat(e.ctx, e.binary, q.dir, "--max-memory-bytes", strconv.Itoa(replaceMemory)); err != nil {
		return nil, err
	}
	if err := e.fillVisits(q.node, &visitTopic{"visits", newIDs, jsonVisits()}, q.records, nil); err != nil {
		q.stop()
		return nil, err
	}
	return q, nil
}

func (q *replacedQuery) stop() {
	q.node.stop()
	_ = os.RemoveAll(q.dir) // the directory of the run is removed at its end
}

// run creates the query or replaces it, and waits until its results and its view are complete. A record passes the
// filter if its amount, which is below 1000, is at least least. Each call has another spec.
func (q *replacedQuery) run(create bool, least int) (took, cpu time.Duration, err error) {
	const name = "measured"
	q.specs++
	spec := fmt.Appendf(nil, `{"name":%q,"source":{"topic":"visits"},"filter":"amount >= %d and ts > -%d",`+
		`"group_by":["id"],"aggregate":{"n":"count()","a":"sum(amount)"},"emit":"changes","max_state_bytes":"512MiB"}`,
		name, least, q.specs)
	before, err := q.awaitRest()
	if err != nil {
		return 0, 0, err
	}
	began, queries := time.Now(), q.node.client.Queries()
	if create {
		_, err = queries.Create(q.ctx, spec)
	} else {
		_, err = queries.Replace(q.ctx, name, spec)
	}
	if err == nil {
		_, err = q.await(q.node, name, func(s *client.Query) bool {
			return s.Rebuild == nil && s.Rows.In == int64(q.records) && s.Rows.Out == s.Rows.Used
		})
	}
	if err == nil {
		err = q.awaitView(name)
	}
	if err != nil {
		return 0, 0, err
	}
	took = time.Since(began)
	after, err := q.awaitRest()
	return took, after - before, err
}

// awaitView waits until the view of a query has all its results.
func (q *replacedQuery) awaitView(name string) error {
	for {
		_, err := q.node.client.Queries().ViewInOrder(q.ctx, name, client.ViewOrder{Limit: 1})
		if refusal, ok := errors.AsType[*client.Error](err); !ok || refusal.Code != "view_behind" {
			return err
		}
	}
}

// awaitRest waits until the node has ended its work in the background, and returns its processor time.
func (q *replacedQuery) awaitRest() (time.Duration, error) {
	const period, idleShare = 2 * time.Second, 25
	last, err := q.node.cpu()
	for began := time.Now(); err == nil && time.Since(began) < time.Minute; {
		time.Sleep(period)
		before := last
		if last, err = q.node.cpu(); last-before < period/idleShare {
			break
		}
	}
	return last, err
}

// replaceGroups compares a replacement that withdraws a tenth of the groups with the first run of their query.
func (e *engineBench) replaceGroups() error {
	var ratios, seconds []float64
	var peak int64
	for range e.rounds {
		fresh, replaced, bytes, err := e.replaceOnce()
		if err != nil {
			return err
		}
		ratios, seconds = append(ratios, float64(replaced)/float64(fresh)), append(seconds, replaced.Seconds())
		peak = max(peak, bytes)
	}
	e.report.add(row{
		what: "processor time for replacing running groups with a million keys",
		rate: latency(time.Duration(median(seconds) * float64(time.Second))),
		against: fmt.Sprintf("%.2f times a fresh run; at most %d MiB of memory, with a limit of %d", median(ratios),
			peak>>20, replaceMemory>>20),
	})
	return nil
}

func (e *engineBench) replaceOnce() (fresh, replaced time.Duration, peakBytes int64, err error) {
	q, err := e.startReplaced(replacedGroups)
	if err != nil {
		return 0, 0, 0, err
	}
	defer q.stop()
	if _, fresh, err = q.run(true, 0); err == nil {
		_, replaced, err = q.run(false, 100)
	}
	if err == nil {
		peakBytes, err = q.node.peakBytes()
	}
	return fresh, replaced, peakBytes, err
}

// replacementCost is the time that a replacement has taken, and what the node holds after it.
type replacementCost struct {
	took, cpu time.Duration
	logBytes  int64 // in the files of all partitions
	openFiles int
}

// replaceOften compares the last of many replacements with the second. None of them changes a row.
func (e *engineBench) replaceOften() error {
	q, err := e.startReplaced(repeatedGroups)
	if err != nil {
		return err
	}
	defer q.stop()
	costs := make([]replacementCost, replacements+1)
	for i := range costs {
		c := &costs[i]
		if c.took, c.cpu, err = q.run(i == 0, 0); err == nil && (i == 2 || i == replacements) {
			c.logBytes, c.openFiles, err = q.holdings()
		}
		if err != nil {
			return err
		}
	}
	second, last := costs[2], costs[replacements]
	e.report.add(row{
		what: "the twentieth replacement of running groups",
		rate: latency(last.took),
		against: fmt.Sprintf("of the second: %.2f times the time, %.2f times the processor time, %.2f times the disk space "+
			"of the logs, and %d open files for %d", float64(last.took)/float64(second.took),
			float64(last.cpu)/float64(second.cpu), float64(last.logBytes)/float64(second.logBytes), last.openFiles,
			second.openFiles),
	})
	return nil
}

// holdings returns the members logBytes and openFiles of a replacementCost.
func (q *replacedQuery) holdings() (logBytes int64, openFiles int, err error) {
	time.Sleep(5 * time.Second) // files are removed at the next checkpoint
	files, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", q.node.cmd.Process.Pid))
	if err != nil {
		return 0, 0, err
	}
	shards, err := filepath.Glob(filepath.Join(q.dir, "shards", "*", "p"))
	for _, partitions := range shards {
		bytes, err := diskBytes(partitions)
		if err != nil {
			return 0, 0, err
		}
		logBytes += bytes
	}
	return logBytes, len(files), err
}
