// Package remote keeps the progress of a sink whose target is another server, such as a webhook or a database. The rows
// that this server refuses become dead letters in the same transaction as the progress. The exception is the rows that
// a version has left when a rebuild moves the query to another shard: their letters are written at least once.
package remote

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/sink"
)

// Progress is the document "sink/{id}/results" in the shard of the query. All rows before From have been
// written, or are dead letters. The rows from From to End are a batch that is being sent to a webhook, or has been;
// there are none for other targets.
type Progress struct {
	Webhook  string     `json:"webhook,omitempty"` // without the path, which may be a secret
	From     log.Offset `json:"from"`
	End      log.Offset `json:"end"`
	Skipped  int64      `json:"skipped,omitempty"` // rows before From that the target has refused
	LastSkip *sink.Skip `json:"last_skip,omitempty"`
	// Split is the end of the last batch that a webhook has refused as a whole. The batches before it are its parts.
	Split log.Offset `json:"split,omitempty"`
	// InARow is the number of rows that a webhook has refused since it last accepted one.
	InARow int `json:"in_a_row,omitempty"`
	// Run is a random part of the name by which the target knows the sink, "" in the old progress of a webhook.
	// It changes between two batches after the data, or the target, was restored from a backup.
	Run string `json:"run,omitempty"`
	// Members are the members that have been written to a table, if the query does not determine them. A row that lacks
	// one of them clears its column.
	Members []string `json:"members,omitempty"`
	// Types has the declared types of the members that a table was last written with, for the sink.Config.Tables in
	// Tables.
	Types  map[string]string `json:"types,omitempty"`
	Tables string            `json:"tables,omitempty"`
	// Unwritten is the offset from which the rows before From have been left out, see sink.Config.Superseded.
	Unwritten *log.Offset `json:"unwritten,omitempty"`
	// Retired is the last sink.Config.DeadLetters whose log has got its end, see Retire. IDs grow.
	Retired string `json:"retired,omitempty"`
	// PositionsFrom is an offset in Kafka's topic of positions. No record before it has a position beyond From.
	PositionsFrom int64 `json:"positions_from,omitempty"`
	// PositionsTopic and TransactionalIDPrefix say where in Kafka the position is. Empty means the defaults.
	PositionsTopic        string `json:"positions_topic,omitempty"`
	TransactionalIDPrefix string `json:"transactional_id_prefix,omitempty"`
	// Diverged means that the data or the table was restored from a backup or that the table was emptied, and that the
	// target has not been swept since.
	Diverged bool `json:"diverged,omitempty"`
	// WasEmpty means that the table had no rows when the version took over, so that it needs the whole backfill.
	WasEmpty bool `json:"was_empty,omitempty"`
	// First is the offset at which this sink began, if an edit added it.
	First log.Offset `json:"first,omitempty"`
	sink.Lineage
}

// Retire ends the dead letters that a target adds to the log of a query: pumps with these DeadLetters, or earlier ones,
// write nothing more. id is the ID of the query whose results are sent.
func Retire(ctx context.Context, docs bus.Documents, shard uint64, id, deadLetters string) (err error) {
	name := sink.ProgressKey(id, output.Results)
	saved, version, err := bus.LoadDoc[Progress](docs, shard, name)
	if err != nil {
		return err
	}
	saved.Retired = deadLetters
	c := sink.Config{Docs: docs}
	if err := c.SaveDoc(ctx, bus.Txn{Shard: shard}, name, &version, saved); err != nil {
		return fmt.Errorf("end the dead letters of a sink: %w", err)
	}
	return nil
}

// Writer is the part of a sink.Writer that keeps the progress.
type Writer struct {
	sink.Config
	Saved   Progress
	version uint64 // of its document
}

// Load loads the progress. found is false if there is none.
func (t *Writer) Load() (found bool, err error) {
	doc, err := t.Docs.Doc(t.Shard, sink.ProgressKey(t.ID, t.Sink.Log))
	if found = err == nil && doc.Version != 0; found {
		t.version = doc.Version
		t.Saved, err = bus.DecodeDoc[Progress](doc)
	}
	// Retire may have written the document before the first pump did.
	t.Saved.From, t.Saved.End = max(t.Saved.From, t.Start), max(t.Saved.End, t.Start)
	if err == nil && found && t.Retired() {
		err = fault.New(fault.Conflict, "fenced", "another version of the query has taken over")
	}
	return found, err
}

// Begin is Load for the sink's own progress. If an edit has given the query this sink, it stores the first progress.
//
// The run continues, so that a target which has a position of its own gets no row again. A sink that needs the view has
// to go back in the log, and begins another run.
func (t *Writer) Begin(ctx context.Context) (found bool, err error) {
	if found, err = t.Load(); err != nil || t.Saved.Edit == t.Sink.Start.Edit {
		return found, err
	}
	_, at, err := t.LoadDoc()
	if err != nil {
		return false, err
	}
	if at == nil {
		return false, sink.ErrTakenOver()
	}
	restored, err := t.Restored()
	if err != nil {
		return false, err
	}
	next := Progress{
		From: at.First, End: at.First, First: at.First, Lineage: at.Lineage, Run: t.Saved.Run, Retired: t.Saved.Retired,
		PositionsTopic: t.Saved.PositionsTopic, TransactionalIDPrefix: t.Saved.TransactionalIDPrefix,
	}
	if next.Run == "" || restored || t.Sink.Start.View {
		next.Run = NewRun()
	}
	return true, t.Store(ctx, next, log.Block{})
}

// Retired reports whether the dead-letter log has been closed.
func (t *Writer) Retired() bool {
	return cmp.Or(cmp.Compare(len(t.DeadLetters), len(t.Saved.Retired)), cmp.Compare(t.DeadLetters, t.Saved.Retired)) <= 0
}

// RetireVersion keeps pumps from opening or storing the progress of a discarded version, and returns that progress.
func (t *Writer) RetireVersion(ctx context.Context, v *sink.Version) (Writer, error) {
	old := Writer{Config: t.Config}
	old.ID, old.Shard = v.ID, v.Shard
	found, err := old.Load()
	if err == nil {
		err = Retire(ctx, t.Docs, v.Shard, v.ID, t.DeadLetters)
	} else if found && old.Retired() {
		err = nil
	}
	return old, err
}

// Restored reports whether the data was restored from a backup since the progress was written.
func (t *Writer) Restored() (bool, error) {
	mark, err := t.Docs.Doc(t.Shard, bus.RestoredKey)
	return t.version < mark.Version, err
}

// Save writes the progress, and dead letters that belong to it.
func (t *Writer) Save(ctx context.Context, next Progress, letters log.Block) error {
	restored, err := t.Restored()
	if err != nil {
		return err
	}
	if next.From == t.Saved.End && (next.From == t.Start || restored) {
		next.Run = NewRun()
	}
	next.Diverged = next.Diverged || restored && t.version != 0 && t.Owner != ""
	return t.Store(ctx, next, letters)
}

// NewRun returns a value for Progress.Run.
func NewRun() string { return "-" + rand.Text()[:10] }

// Store is like Save, but never begins another run.
func (t *Writer) Store(ctx context.Context, next Progress, letters log.Block) error {
	txn := t.OwnTxn()
	if letters.Count > 0 {
		txn.Appends = []bus.Append{{Topic: output.Dead.Topic(t.DeadLetters), Block: letters}}
	}
	if txn.Appends != nil && t.IsElsewhere() {
		// No transaction spans two shards. The letters come first, so a failure in between repeats them.
		if _, err := t.Docs.Transact(ctx, bus.Txn{Shard: t.RunShard, Appends: txn.Appends}); err != nil {
			return fmt.Errorf("write the rows that a sink has refused: %w", err)
		}
		txn.Appends = nil
	}
	txn.Small = txn.Appends == nil // on a full disk too, because a limit trims only delivered results
	if err := t.Config.SaveDoc(ctx, txn, sink.ProgressKey(t.ID, t.Sink.Log), &t.version, next); err != nil {
		return fmt.Errorf("write the progress of a sink: %w", err)
	}
	t.Saved = next
	return nil
}
