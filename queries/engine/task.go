package engine

import (
	"bytes"
	"cmp"
	"context"
	"encoding/gob"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"leat/dataflow"
	"leat/internal/fault"
	"leat/log"
	"leat/operators"
)

// task is the work that a job gives to another node at one time. It is sent as a SourceProgress in JSON, which has a
// range of each partition, often an empty one, with the event time and the idle marker before it. The result depends
// only on these, the plan, and how far the ranges were processed. Only nodes with the same version of the program
// exchange tasks.
type task struct {
	by     *borrower
	topic  SourceProgress
	loans  []loan
	result []remotePortion // nil if the task has failed
}

// loan is the range of a partition in a task.
type loan struct {
	source   int
	from, to log.Offset
	before   *handover
	mark     dataflow.Time
}

// remotePortion has the results of some records of a task. The result of a task is a list of them in gob. They follow
// each other from the beginnings of the ranges.
type remotePortion struct {
	Next    []log.Offset             // by source
	Times   []operators.TimeProgress // by source: before Next
	State   [][]byte                 // see dataflow.Graph.Export
	Blocks  [3]log.Block             // results, late rows and dead letters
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
	// maxPortionState is the memory of one portion at which a task fails.
	maxPortionState = 128 << 20
	portionBatches  = 8 // approximate number of full batches in a portion
)

// compute has the node process the records, and sets the result. If it fails because of the records, the job gets the
// same error when it reads them. It uses only those fields of the job that are constant while it runs.
func (t *task) compute(ctx context.Context, j *Job) {
	sent := t.topic
	sent.Partitions = slices.Repeat([]PartitionProgress{{Stop: new(log.Offset(0))}}, len(sent.Partitions))
	for _, l := range t.loans {
		before, known := l.before.get()
		if !known {
			return
		}
		sent.Partitions[l.source] = PartitionProgress{
			Offset: l.from, Stop: new(l.to), Highest: new(int64(before.Highest)),
			AheadSince: new(int64(before.AheadSince)), Idle: &IdleMarker{Watermark: l.mark},
		}
	}
	encoded, err := json.Marshal(sent)
	if err == nil {
		encoded, err = j.peers.Compute(ctx, t.by.node, encoded)
	}
	if err == nil {
		err = gob.NewDecoder(bytes.NewReader(encoded)).Decode(&t.result)
	}
	if err != nil { // not a warning: a node also refuses tasks when it is busy
		j.options.Logger.Debug("another node did not compute a task", "node", t.by.node, "error", err)
		t.result = nil
	}
}

// Compute processes a task of a job on another node, with all processors. It uses Plan, Topics, Clock and Options of c,
// and writes nothing. The partitions of the task should be on this node.
func Compute(ctx context.Context, c Config, task []byte) (result []byte, err error) {
	var source SourceProgress
	if err := json.Unmarshal(task, &source); err != nil {
		return nil, fmt.Errorf("decode a task: %w", err)
	}
	j := NewJob(c)
	j.options = j.options.withDefaults(len(source.Partitions))
	j.options.Backlog = min(j.options.Backlog, j.options.BatchRows) // nobody appends to the ranges of a task
	j.store.saved.Sources, j.exports = []SourceProgress{source}, true
	defer j.stopWorkers()
	if err := j.build(ctx); err != nil {
		return nil, err
	}
	j.account.limit = maxPortionState
	portions, err := j.computePortions(ctx)
	if len(portions) > 0 { // the job finds the error itself when it reads on
		err = nil
	}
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

// computePortions processes the ranges of a task for about taskTime, or up to an error. This replica may end before the
// ranges do.
func (j *Job) computePortions(ctx context.Context) (all []remotePortion, err error) {
	defer j.account.recoverShortage(&err)
	until, size, late := j.clock.Now().Add(taskTime), 0, false
	for {
		sources, err := j.pick()
		if err != nil {
			return all, err
		}
		if err := j.process(ctx, sources); err != nil {
			return all, err
		}
		if !late && j.clock.Now().After(until) {
			late = true
			j.sources.stopEarly()
		}
		e := &j.epoch
		full := e.read >= min(portionBatches*j.options.BatchRows, j.options.EpochRows) ||
			e.bytes() >= j.options.EpochBytes || j.graph.StateBytes() >= maxResultBytes
		if full || len(sources) == 0 && e.read > 0 {
			size += e.bytes() + int(j.graph.StateBytes())
			all = append(all, j.exportPortion())
		}
		if len(sources) == 0 || size >= maxResultBytes {
			return all, nil
		}
	}
}

// stopEarly ends the ranges of a task after the records that have been read ahead.
func (s *sources) stopEarly() {
	for _, r := range s.readers {
		if r.stop = r.next; r.ahead != nil {
			r.stop, _ = r.ahead.end()
		}
	}
}

// exportPortion moves the state of the operators and the epoch to a portion.
func (j *Job) exportPortion() remotePortion {
	e := &j.epoch
	p := remotePortion{
		State: j.graph.Export(), Blocks: [3]log.Block{e.results, e.late, e.dead},
		Rows: e.rows, Passed: e.steps.passed, Misfits: j.misfits(),
	}
	for source, r := range j.sources.readers {
		p.Next, p.Times = append(p.Next, r.covered), append(p.Times, j.sources.times[source].Progress(source))
	}
	*e = epochOutput{steps: newStepWork(len(e.steps.passed))}
	j.account.grown.Store(0)
	return p
}

// misfits returns the warnings of all decoders.
func (j *Job) misfits() (all []string) {
	for source, r := range j.sources.readers {
		if d := j.decoders[source]; d != nil {
			r.noteMisfits(d.Misfits())
		}
		all = append(all, r.misfits...)
	}
	return all
}
