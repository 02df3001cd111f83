package engine

import (
	"bytes"
	"cmp"
	"context"
	"encoding/gob"
	"encoding/json"
	"fmt"
	"time"

	"leat/dataflow"
	"leat/internal/fault"
	"leat/log"
)

// A task is a SourceProgress in JSON. It has a range of each partition, which may be empty, with the highest event time
// and the idle marker before it. The result depends only on these, the plan, and how far the ranges were processed.
// Only nodes with the same version of the program exchange tasks.

// remotePortion is a portion that another node has computed. The result of a task is a list of them in gob. They follow
// each other from the beginnings of the ranges.
type remotePortion struct {
	Next    []log.Offset    // by source
	Highest []dataflow.Time // by source: event time before Next
	State   [][]byte        // see dataflow.Graph.Export
	Blocks  [3]log.Block    // results, late rows and dead letters
	Rows    RowCounts
	Passed  []passedRows // by step
	Misfits []string
}

const (
	// taskTime is the time after which a task reads no more records. With less, the round trips take a larger part of it;
	// with more, the job waits longer for the last task.
	taskTime = 60 * time.Millisecond
	// maxResultBytes is the memory of the portions at which a task ends.
	maxResultBytes = 16 << 20
)

// Compute processes a task of a job on another node, with all processors. It uses Plan, Topics, Clock and Options of c,
// and writes nothing. The partitions of the task should be on this node.
func Compute(ctx context.Context, c Config, task []byte) (result []byte, err error) {
	var source SourceProgress
	if err := json.Unmarshal(task, &source); err != nil {
		return nil, fmt.Errorf("decode a task: %w", err)
	}
	j := NewJob(c)
	j.options = j.options.withDefaults(len(source.Partitions))
	j.store.saved.Sources = []SourceProgress{source}
	if err := j.build(ctx); err != nil {
		return nil, err
	}
	if err := j.schedule.findReady(false); err != nil { // this replica may end before the ranges do
		return nil, err
	}
	portions, err := j.helpers.compute(ctx)
	if err = cmp.Or(err, j.checkTopics()); err != nil {
		return nil, err
	}
	if len(portions) == 0 {
		return nil, fault.New(fault.Unavailable, "not_ready", "no record of the task could be processed")
	}
	var encoded bytes.Buffer
	err = gob.NewEncoder(&encoded).Encode(portions)
	return encoded.Bytes(), err
}

// compute runs a pool and exports its portions, up to the first one that fails or has too much output.
func (h *helpers) compute(ctx context.Context) (all []remotePortion, err error) {
	j, size := h.job, 0
	h.until = j.clock.Now().Add(taskTime)
	h.start(ctx)
	defer h.stop()
	for p := h.await(); p != nil && size < maxResultBytes; p = h.await() {
		blocks, bytes := p.blocks()
		if p.failed || p.rows == 0 || bytes > maxEpochBytes {
			break
		}
		e := &j.epoch
		*e = epochOutput{steps: newStepWork(len(e.steps.passed))}
		if err := h.merge(p, blocks); err != nil {
			return nil, err
		}
		size += bytes + int(j.graph.StateBytes())
		r := remotePortion{
			State: j.graph.Export(), Blocks: [3]log.Block{e.results, e.late, e.dead},
			Rows: e.rows, Passed: e.steps.passed, Misfits: j.sources.readers[0].misfits,
		}
		for _, from := range j.sources.readers {
			r.Next, r.Highest = append(r.Next, from.covered), append(r.Highest, from.highest)
		}
		all = append(all, r)
	}
	return all, nil
}

// computeAt has another node compute a task.
func computeAt(
	ctx context.Context, peers Peers, node string, task *SourceProgress,
) (result []remotePortion, err error) {
	encoded, err := json.Marshal(task)
	if err != nil {
		return nil, err
	}
	if encoded, err = peers.Compute(ctx, node, encoded); err != nil {
		return nil, err
	}
	err = gob.NewDecoder(bytes.NewReader(encoded)).Decode(&result)
	return result, err
}
