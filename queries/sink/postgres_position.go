package sink

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/jackc/pgx/v5"

	"leat/log"
	"leat/queries/output"
)

const (
	positions     = "leat_sinks"
	makePositions = "create table " + positions +
		" (sink text primary key, next bigint not null, refused json not null default '[]')"
	// maxRefused ends a transaction, because it takes several attempts to find a row that is refused.
	maxRefused = 32
)

// name returns the name of the sink in the table of positions.
func (t *tableWriter) name() string { return t.Name + "/" + t.ID + t.saved.Run }

func (t *tableWriter) open(ctx context.Context) error {
	found, err := t.load()
	restored := false
	if err == nil {
		restored, err = t.restored()
	}
	if err == nil && (!found || t.saved.Run == "" || restored) {
		err = t.save(ctx, t.saved, log.Block{})
	}
	if err != nil {
		return err
	}
	if t.pool, err = t.Postgres.open(t.connection); err != nil {
		return t.retryable(err)
	}
	own, err := t.partition()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, databaseTimeout)
	defer cancel()
	err = t.create(ctx, pgx.Identifier{positions}, func() (string, error) { return makePositions, nil })
	if err != nil {
		return t.retryable(err)
	}
	// The log may begin after the position if the database was restored from a backup.
	var refused string
	err = t.pool.QueryRow(ctx, "insert into "+positions+" as s (sink, next) values ($1, $2) on conflict (sink) do update "+
		"set next = greatest(s.next, $3) returning next, refused::text", t.name(), t.saved.From, own.First).
		Scan(&t.at, &refused)
	if err == nil {
		err = json.Unmarshal([]byte(refused), &t.failed)
	}
	if err != nil {
		return t.retryable(err)
	}
	t.failed = slices.DeleteFunc(t.failed, func(s Skip) bool { return s.Offset < t.saved.From })
	return t.bury(ctx)
}

func (t *tableWriter) next() log.Offset { return t.at }

// rest records the position in the document.
func (t *tableWriter) rest(ctx context.Context) error {
	if t.saved.From == t.at {
		return nil
	}
	next := t.saved
	next.From, next.End = t.at, t.at
	return t.save(ctx, next, log.Block{})
}

// bury makes dead letters of the refused rows.
func (t *tableWriter) bury(ctx context.Context) error {
	if len(t.failed) == 0 {
		return nil
	}
	var letters log.Block
	for _, s := range t.failed {
		_, err := output.Scan(t.Logs, t.log(), s.Offset, s.Offset+1, 0, &t.buf, func(_ log.Offset, values, keys [][]byte) {
			t.addLetter(&letters, output.Route(keys[0]), values[0], s.Reason)
		})
		if err != nil {
			return err
		}
	}
	next := t.saved
	next.From, next.End = t.at, t.at
	next.Skipped += int64(len(t.failed))
	next.LastSkip = &t.failed[len(t.failed)-1]
	t.failed = nil
	return t.save(ctx, next, letters)
}
