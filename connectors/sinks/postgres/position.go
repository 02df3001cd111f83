package postgres

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"leat/log"
	"leat/log/bus"
	"leat/queries/sink"
	"leat/queries/sink/remote"
)

const (
	positions     = "leat_sinks"
	makePositions = "create table " + positions +
		" (sink text primary key, next bigint not null, refused json not null default '[]')"
)

// refusedRow is an element of the column "refused" in the table of positions.
type refusedRow struct {
	sink.Skip
	// Reported is the position after the transaction that has reported the row. It becomes a dead letter when the
	// document reaches this position. It is 0 for a held row that has not been reported yet.
	Reported log.Offset `json:"reported,omitempty"`
	// Held means that the row is tried again, because it only lacks a unique value that another row has.
	Held bool `json:"held,omitempty"`
	// Tries counts the attempts that have failed although no other row seemed to be in the way.
	Tries int `json:"tries,omitempty"`
	// Row, Route and Details are those of a row that is or was held, because the log may have been trimmed since.
	Row     string `json:"row,omitempty"`
	Route   []byte `json:"route,omitempty"`
	Details []byte `json:"details,omitempty"`
}

// name returns the name of the sink in the table of positions.
func (t *tableWriter) name() string { return t.FirstName + "/" + t.ID + t.Saved.Run }

func (t *tableWriter) Open(ctx context.Context) error {
	found, err := t.Begin(ctx)
	restored := false
	if err == nil {
		restored, err = t.Restored()
	}
	if err == nil && (!found || t.Saved.Run == "" || restored) {
		err = t.Save(ctx, t.Saved, log.Block{})
	}
	if err == nil && t.RetryOf != "" {
		err = t.followResults()
	}
	if err != nil {
		return err
	}
	if t.pool, err = t.databases.open(t.connection); err != nil {
		return t.retryable(err)
	}
	own, err := t.Partition()
	if err != nil {
		return err
	}
	if err = t.refillIfLost(ctx, own.First); err == nil {
		err = inTransaction(ctx, t.pool, func(tx *transaction) error { return t.loadPosition(ctx, tx, own.First) })
	}
	if err == nil {
		err = t.openKeys(ctx)
	}
	if err != nil {
		return t.retryable(err)
	}
	if err := t.buryPages(ctx); err != nil {
		return err
	}
	if err := t.bury(ctx, t.refused, t.at); err != nil {
		return err
	}
	return t.openMigration(ctx)
}

// followResults makes the writer of a retry treat rows like the writer of the results: it clears the same columns, and
// notes keys under the same run, because a sweep deletes those of other runs.
func (t *tableWriter) followResults() error {
	doc, err := t.LoadRetried()
	if err != nil {
		return err
	}
	results, err := bus.DecodeDoc[remote.Progress](doc)
	t.Saved.Members, t.retriedRun = results.Members, t.RetryOf+results.Run
	return err
}

// loadPosition reads the position, or adds it. first is the oldest offset of the log, which may be after the position
// if the database was restored from a backup.
func (t *tableWriter) loadPosition(ctx context.Context, tx *transaction, first log.Offset) error {
	if err := createPositions(ctx, tx); err != nil {
		return err
	}
	var refused string
	err := tx.scan(ctx, []any{&t.at, &refused}, "insert into "+positions+" as s (sink, next) values ($1, $2) "+
		"on conflict (sink) do update set next = greatest(s.next, $3) returning next, refused::text",
		t.name(), int64(t.Saved.From), int64(max(first, t.Saved.First)))
	if sqlState(err) == insufficientPrivilege {
		return fmt.Errorf("%w; the sink needs this: %s", err, grantPositions(tx))
	}
	if err != nil {
		return err
	}
	if err := json.Unmarshal([]byte(refused), &t.refused); err != nil {
		return fmt.Errorf("the refused rows in %s: %w", positions, err)
	}
	for i := range t.refused {
		if r := &t.refused[i]; r.Reported == 0 && !r.Held { // an old position lacks both fields
			r.Reported = r.Offset + 1
		}
	}
	return nil
}

// createPositions creates the table of positions if it is missing.
func createPositions(ctx context.Context, tx *transaction) error {
	var there bool
	err := tx.scan(ctx, []any{&there}, "select to_regclass($1) is not null", positions)
	if err != nil || there {
		return err
	}
	if err = lockName(ctx, tx, positions); err == nil {
		err = tx.exec(ctx, strings.Replace(makePositions, "table", "table if not exists", 1))
	}
	if err != nil {
		return fmt.Errorf("%w; the sink needs this: %s; %s", err, makePositions, grantPositions(tx))
	}
	return nil
}

func grantPositions(tx *transaction) string {
	return "grant select, insert, update on " + positions + " to " + quoted(tx.tx.Conn().Config().User)
}

// lockPosition makes other pumps wait until the transaction has ended. It fails if one of them has moved the position.
func (t *tableWriter) lockPosition(ctx context.Context, tx *transaction) error {
	var now log.Offset
	err := tx.scan(ctx, []any{&now}, "select next from "+positions+" where sink = $1 for update", t.name())
	switch {
	case errors.Is(err, pgx.ErrNoRows):
		return fmt.Errorf("the position of the sink has been deleted from %s", positions)
	case err == nil && now != t.at:
		return sink.ErrTakenOver()
	}
	return err
}

// movePosition stores the position and the refused rows.
func (t *tableWriter) movePosition(ctx context.Context, tx *transaction, to log.Offset, refused []refusedRow) error {
	same := func(a, b refusedRow) bool {
		return a.Offset == b.Offset && a.Reported == b.Reported && a.Held == b.Held && a.Tries == b.Tries
	}
	if slices.EqualFunc(refused, t.refused, same) {
		return tx.exec(ctx, "update "+positions+" set next = $2 where sink = $1", t.name(), int64(to))
	}
	text, err := json.Marshal(append([]refusedRow{}, refused...))
	if err != nil {
		return err
	}
	return tx.exec(ctx, "update "+positions+" set next = $2, refused = $3 where sink = $1", t.name(), int64(to),
		string(text))
}

func (t *tableWriter) Next() log.Offset { return t.at }

// Rest records the position in the document.
func (t *tableWriter) Rest(ctx context.Context) error {
	if t.Saved.From == t.at {
		return nil
	}
	next := t.Saved
	next.From, next.End = t.at, t.at
	return t.Save(ctx, next, log.Block{})
}

// bury makes dead letters of those of the rows that have been reported since the document was written. The rows are all
// that have been reported from there up to an offset, to which the document then moves.
func (t *tableWriter) bury(ctx context.Context, rows []refusedRow, end log.Offset) error {
	var letters log.Block
	next := t.Saved
	for _, r := range rows {
		if r.Reported <= t.Saved.From {
			continue
		}
		next.Skipped, next.LastSkip = next.Skipped+1, &r.Skip
		if r.Row != "" {
			t.AddLetter(&letters, &log.Record{Key: r.Route, Value: []byte(r.Row)}, r.Reason)
			continue
		}
		if err := t.AddLetterOf(&letters, r.Skip); err != nil {
			return err
		}
	}
	if next.Skipped == t.Saved.Skipped {
		return nil
	}
	next.From, next.End = end, end
	return t.Save(ctx, next, letters)
}
