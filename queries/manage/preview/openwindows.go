package preview

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/manage/status"
	"leat/queries/output"
	"leat/queries/plan"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// OpenRows holds the rows that a query's open windows would emit if they were closed now, based on the query's last
// saved state.
type OpenRows struct {
	Rows      []json.RawMessage // the rows of the open windows, oldest window first
	Truncated bool              // some rows were left out because of a limit
	Watermark *int64            // windows ending at or before this time are closed; nil before the first event time
}

// OpenWindows returns up to limit rows of windows that are still open. It restores the last saved state into a
// temporary job, which closes every window and stores nothing. So it works on every node that has a replica of the
// state.
//
// Its errors have a fault.Kind: NotFound "unknown_query", Unprocessable "not_grouped" for a query without windows, or
// Unprocessable "state_too_large" if the state is too large to copy. Errors from the log are passed on.
func (pv *Previewer) OpenWindows(ctx context.Context, name string, limit int) (OpenRows, error) {
	q, err := pv.catalogue.Readable(name)
	if err != nil {
		return OpenRows{}, err
	}
	if !status.HasWindows(q) {
		return OpenRows{}, fault.New(fault.Unprocessable, "not_grouped", "query %q has no windows", name)
	}
	compiled, err := pv.catalogue.Compile(ctx, q)
	if err != nil {
		return OpenRows{}, err
	}
	for {
		at, version, err := checkpoint.Load(pv.docs, q.Shard, q.ID)
		if err != nil || version == 0 || at.Completed {
			return OpenRows{Watermark: at.Advanced}, err
		}
		at = *at.SavedEpoch()
		if at.StateBytes > status.MaxOpenBytes {
			return OpenRows{}, fault.New(fault.Unprocessable, "state_too_large",
				"query %q has too much state (%d bytes) to list its open windows", name, at.StateBytes)
		}
		rows, err := pv.flushWindows(ctx, q, compiled, &at, limit)
		if err == nil {
			return OpenRows{Rows: rows.rows, Truncated: rows.full, Watermark: at.Advanced}, nil
		}
		// The query may have written a new snapshot and trimmed its state log meanwhile. If so, try again.
		newer, _, moved := checkpoint.Load(pv.docs, q.Shard, q.ID)
		if ctx.Err() != nil || moved != nil || !newer.TrimmedSince(&at) {
			return OpenRows{}, fmt.Errorf("open windows of query %q: %w", name, err)
		}
	}
}

// errEnoughRows stops the job when the limit of rows has been reached.
var errEnoughRows = errors.New("enough rows")

// flushWindows restores a job from the given checkpoint and runs it as if all inputs ended there, which closes every
// window. It returns the emitted rows.
func (pv *Previewer) flushWindows(
	ctx context.Context, q *catalogue.Query, compiled *plan.Plan, at *checkpoint.Checkpoint, limit int,
) (rows *previewRows, err error) {
	ended := *at
	ended.Sources = slices.Clone(at.Sources)
	for i := range ended.Sources {
		s := &ended.Sources[i]
		s.Partitions = slices.Clone(s.Partitions)
		for p := range s.Partitions {
			s.Partitions[p].Stop = &s.Partitions[p].Offset
		}
	}
	rows = &previewRows{limit: limit}
	copied := &stateCopy{Topics: pv.topics, results: output.Results.Topic(q.ID), rows: rows,
		doc: bus.Doc{Key: checkpoint.Key(q.ID), Value: bus.EncodeDoc(ended), Version: 1}}
	defer pv.node.Recover(fmt.Sprintf("query %q", q.Name), &err)
	options := pv.config.Options
	options.FixedEpochs = true
	config := pv.withMemoryLimits(ctx, engine.Config{
		ID: q.ID, Owner: "copy", Shard: q.Shard, Plan: boundedPlan(compiled),
		Topics: copied, Docs: copied, Values: engine.BindValues(ctx, pv.config.Values), Clock: pv.node.Clock,
		Options: options, Transient: true,
	})
	if config.Meter != nil {
		// Reserve memory for the state now, because the job measures its state only after restoring all of it.
		if err := config.Meter(at.StateBytes); err != nil {
			return nil, err
		}
	}
	err = engine.NewJob(config).Run(ctx)
	if errors.Is(err, errEnoughRows) {
		err = nil
	}
	return rows, err
}

// stateCopy is the storage of the temporary job that OpenWindows runs. Reads go to the query's real logs. Writes never
// reach them: result rows and the checkpoint stay in memory, and the rest is dropped. stateCopy needs no lock, because
// the job writes from one goroutine.
type stateCopy struct {
	bus.Topics

	results string // the name of the topic that holds the query's results
	rows    *previewRows
	doc     bus.Doc // the document that holds the query's checkpoint
}

// CreateInternal implements bus.Topics. The logs exist already.
func (c *stateCopy) CreateInternal(_ context.Context, name string, _ uint64) (bus.Topic, error) {
	topic, _ := c.Topic(name)
	return topic, nil
}

// Barrier implements bus.Topics. There is nothing to wait for, as the job starts from the copied checkpoint.
func (c *stateCopy) Barrier(ctx context.Context, _ uint64, _ ...string) error { return ctx.Err() }

// Doc implements bus.Documents. The only document is the checkpoint.
func (c *stateCopy) Doc(uint64, string) (bus.Doc, error) { return c.doc, nil }

// Docs implements bus.Documents. A job lists no documents.
func (c *stateCopy) Docs(uint64, string) ([]bus.Doc, error) { return nil, errors.ErrUnsupported }

// DocsChanged implements bus.Documents. Nobody else changes the checkpoint.
func (c *stateCopy) DocsChanged(uint64) <-chan struct{} { return nil }

// Transact implements bus.Documents.
func (c *stateCopy) Transact(_ context.Context, t bus.Txn) (result bus.TxnResult, err error) {
	for _, a := range t.Appends {
		result.Bases = append(result.Bases, log.Offset(0))
		if a.Topic != c.results {
			continue
		}
		records := a.Block.Records(0, 0)
		for r, ok := records.Next(); ok; r, ok = records.Next() {
			if err := c.rows.add(r.Value); err != nil {
				return result, err
			}
		}
		if err := records.Err(); err != nil {
			return result, err
		}
	}
	for _, d := range t.Puts {
		d.Version = c.doc.Version + 1
		c.doc = d
		result.Versions = append(result.Versions, d.Version)
	}
	if c.rows.full {
		return result, errEnoughRows
	}
	return result, nil
}
