package store

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"sync"

	"leat/internal/fault"
	"leat/internal/memory"
	"leat/log/bus"
	"leat/queries/node/localstore"
)

// Config has what a Writer needs.
type Config struct {
	Source string
	Shard  uint64
	Tables []string // the names of the topics, which have to exist in Shard
	Topics bus.Topics
	Docs   bus.Documents
	// Folder gets a store whose name begins with IndexPrefix, if the Writer has to find records by their keys.
	Folder localstore.Folder
	Memory *memory.Pool // counts the buffers; may be nil
	Logger *slog.Logger
}

// batchBytes is the size of the marked records from which Mark waits until they are being stored. So a Writer holds
// about twice as much, plus the records since the last mark.
const batchBytes = 1 << 20

// Writer stores the changes of the tables of a source.
//
// Its caller adds records and changes the descriptions of tables, and then calls Mark with the position in
// the database that these changes lead to. Changes up to a mark are stored in the background, together with its
// position, all or none. So after any failure the topics have exactly the changes before the stored position.
//
// Only Stored and Context are safe for concurrent use. After an error the Writer has to be closed.
type Writer struct {
	config   Config
	ctx      context.Context // ends with the first error, which is its cause
	fail     context.CancelCauseFunc
	running  sync.WaitGroup
	restored json.RawMessage

	tables      []*TableWriter
	touched     []*TableWriter // those with changes since the last mark
	uncommitted []*TableWriter // those with changes since the last NoteCut
	unmarked    int            // bytes of the records since the last mark
	index       index
	counted     int64 // bytes in Config.Memory

	noted, proposed, approved draft
	withheld                  []bool // by the number of a table

	mu       sync.Mutex
	changed  *sync.Cond // signals changes of the fields below, and the end of ctx
	marked   *batch     // what is stored next
	cut      storedCut  // as of the last mark
	marks    uint64     // number of calls of Mark
	durable  uint64     // number of those that are stored
	position any        // of the last stored mark
}

// Open returns a Writer for a source. From then on the writes of all earlier Writers of that source are refused. The
// Writer fails when ctx ends.
func Open(ctx context.Context, c Config) (*Writer, error) {
	w := &Writer{config: c}
	w.changed = sync.NewCond(&w.mu)
	version, err := w.claim(ctx)
	if err == nil {
		err = w.loadTables()
	}
	if err != nil {
		return nil, fmt.Errorf("open the topics of source %q: %w", c.Source, err)
	}
	n := len(w.tables)
	w.marked, w.withheld = newBatch(n), make([]bool, n)
	w.noted, w.proposed, w.approved = newDraft(n), newDraft(n), newDraft(n)
	w.ctx, w.fail = context.WithCancelCause(ctx)
	context.AfterFunc(w.ctx, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.changed.Broadcast()
	})
	w.running.Go(func() { w.fail(w.storeBatches(version)) })
	return w, nil
}

// claim writes the stored position again, and returns the new version of its document.
func (w *Writer) claim(ctx context.Context) (version uint64, err error) {
	c, key := &w.config, PositionKey(w.config.Source)
	if err := c.Topics.Barrier(ctx, c.Shard, c.Tables...); err != nil {
		return 0, err
	}
	stored, version, err := bus.LoadDoc[positionDoc](c.Docs, c.Shard, key)
	if err != nil {
		return 0, err
	}
	result, err := c.Docs.Transact(ctx, bus.Txn{
		Shard: c.Shard, Fence: &bus.Fence{Key: key, Version: version},
		Puts: []bus.Doc{{Key: key, Value: bus.EncodeDoc(stored)}},
	})
	if err != nil {
		return 0, err
	}
	w.restored = stored.Position
	return result.Versions[0], nil
}

func (w *Writer) loadTables() error {
	c := &w.config
	stored, err := LoadCut(c.Docs, c.Shard, c.Source)
	if err != nil {
		return err
	}
	base, _, err := load[bus.Cut](c.Docs, c.Shard, bus.CutBaseKey(c.Source)) // the cut may have stopped referring to it
	if err != nil {
		return err
	}
	w.cut.Cut = bus.Cut{
		Topics: make(map[uint64]bus.TopicCut, len(c.Tables)), ClockMs: stored.ClockMs, Position: stored.Position,
		Base: base.Base,
	}
	for i, name := range c.Tables {
		topic, ok := c.Topics.Topic(name)
		if !ok {
			return fault.New(fault.NotFound, "unknown_topic", "there is no topic %q", name)
		}
		p, err := c.Topics.Partition(name, 0)
		if err != nil {
			return err
		}
		table, found, err := load[Table](c.Docs, c.Shard, TableKey(c.Source, topic.ID))
		if err != nil {
			return err
		}
		if !found {
			table = Table{Topic: name, State: Waiting}
		}
		t := &TableWriter{w: w, number: i, id: topic.ID, table: table, next: p.Next, uncommitted: true}
		w.tables, w.uncommitted = append(w.tables, t), append(w.uncommitted, t)
		w.cut.Topics[topic.ID] = stored.Topics[topic.ID]
	}
	return nil
}

// Restored returns the JSON of the position that was stored when the Writer was opened, or nil if there was none.
func (w *Writer) Restored() json.RawMessage { return w.restored }

// Tables returns the writers of the tables, in the order of Config.Tables.
func (w *Writer) Tables() []*TableWriter { return w.tables }

// Unmarked returns the size of the records that were added since the last mark. The caller limits it by calling Mark.
func (w *Writer) Unmarked() int { return w.unmarked }

// Commit notes, proposes and approves a cut at once, and marks it. It is for a caller that needs no check to know that
// the tables have a state that the database had.
func (w *Writer) Commit(position any, clockMs int64) error {
	w.NoteCut(clockMs, 0)
	w.ProposeCut()
	w.ApproveCut()
	return w.Mark(position)
}

// Mark lets the changes so far be stored with a position. It moves the cut only to one that has been approved, so it
// may be called inside of a transaction of the database. position is later encoded as JSON, and must not be changed any
// more. Mark waits if the log is slower than its caller.
func (w *Writer) Mark(position any) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for w.marked.bytes >= batchBytes && w.ctx.Err() == nil {
		w.changed.Wait()
	}
	if w.ctx.Err() != nil {
		return context.Cause(w.ctx)
	}
	for _, t := range w.touched {
		w.marked.take(t)
	}
	w.count(2*w.marked.bytes + w.index.recentBytes + w.index.multisetBytes)
	w.moveCut()
	w.touched, w.unmarked = w.touched[:0], 0
	w.marked.position = position
	w.marks++
	w.changed.Broadcast()
	return nil
}

// count sets the memory of the Writer in Config.Memory.
func (w *Writer) count(bytes int) {
	w.config.Memory.Add(int64(bytes) - w.counted)
	w.counted = int64(bytes)
}

// Flush waits until everything up to the last mark is stored.
func (w *Writer) Flush() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for w.durable < w.marks {
		if w.ctx.Err() != nil {
			return context.Cause(w.ctx)
		}
		w.changed.Wait()
	}
	return nil
}

// Stored returns the position of the last mark that is stored, or nil if there is none yet. Only such a position may be
// confirmed to the database.
func (w *Writer) Stored() any {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.position
}

// Context returns a context that ends when the Writer fails. Its cause is the error.
func (w *Writer) Context() context.Context { return w.ctx }

// Close ends the Writer. Changes that are not stored yet may be dropped.
func (w *Writer) Close() {
	w.fail(context.Canceled)
	w.running.Wait()
	w.closeIndex()
	w.count(0)
}
