package postgres

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/jackc/pgx/v5"

	"leat/log"
	"leat/queries/sink"
)

// Postgres may refuse any number of the rows of a round, and they become dead letters only after its commit. Those that
// are too many to be stored beside the position are stored in pages: further rows of leat_sinks, which are named after
// the sink and numbered from 1. The column "next" of a page is the offset up to which it has the refused rows. Later
// rounds use the same pages again, because the sink may lack the privilege to delete them.

// maxPageRows is the number of refused rows at which a page is stored, unless they have sink.BatchBytes before.
const maxPageRows = 1024

// reports are the rows that the transaction of a round has reported as refused.
type reports struct {
	pages int          // that have been stored
	rows  []refusedRow // in none of them
	bytes int          // of the values of rows
}

// add adds those of the refused rows of a batch that it has reported.
func (r *reports) add(b *tableBatch, refused []refusedRow) {
	for _, row := range refused {
		if row.Reported == b.end {
			row.Held = false
			r.rows = append(r.rows, row)
		}
	}
	for _, row := range b.rows {
		if row.reason != "" && row.offset < b.end && !row.before.Held {
			r.bytes += len(row.value)
		}
	}
}

// with returns what has to be stored beside the position, given the rows that are held at the end of the round.
func (r *reports) with(held []refusedRow) []refusedRow {
	isHeld := make(map[log.Offset]bool, len(held))
	for _, row := range held {
		isHeld[row.Offset] = true
	}
	rows := slices.DeleteFunc(slices.Clone(r.rows), func(row refusedRow) bool { return isHeld[row.Offset] })
	rows = append(rows, held...)
	slices.SortFunc(rows, func(a, b refusedRow) int { return cmp.Compare(a.Offset, b.Offset) })
	return rows
}

func (t *tableWriter) pageName(number int) string {
	return t.name() + "/refused/" + strconv.Itoa(number)
}

// storeReports stores a page if there are enough rows for one. They have been reported up to an offset.
func (t *tableWriter) storeReports(ctx context.Context, tx *transaction, r *reports, end log.Offset) error {
	if len(r.rows) == 0 || len(r.rows) < maxPageRows && r.bytes < sink.BatchBytes {
		return nil
	}
	text, err := json.Marshal(r.rows)
	if err != nil {
		return err
	}
	*r = reports{pages: r.pages + 1}
	return tx.exec(ctx, "insert into "+positions+" (sink, next, refused) values ($1, $2, $3) on conflict (sink) do "+
		"update set next = excluded.next, refused = excluded.refused", t.pageName(r.pages), int64(end), string(text))
}

// buryPages makes dead letters of the rows in the pages that the document has not reached, and empties the pages.
func (t *tableWriter) buryPages(ctx context.Context) error {
	for number := 1; t.Saved.From < t.at; number++ {
		var end log.Offset
		var text string
		err := inTransaction(ctx, t.pool, func(tx *transaction) error {
			return tx.scan(ctx, []any{&end, &text}, "select next, refused::text from "+positions+" where sink = $1",
				t.pageName(number))
		})
		if errors.Is(err, pgx.ErrNoRows) || end > t.at { // in the second case, another pump has taken over
			return nil
		}
		var rows []refusedRow
		if err == nil {
			err = json.Unmarshal([]byte(text), &rows)
		}
		if err == nil && len(rows) > 0 {
			err = t.buryPage(ctx, number, rows, end)
		}
		if err != nil {
			return t.retryable(fmt.Errorf("the refused rows in %s: %w", positions, err))
		}
	}
	return nil
}

func (t *tableWriter) buryPage(ctx context.Context, number int, rows []refusedRow, end log.Offset) error {
	if err := t.bury(ctx, rows, end); err != nil {
		return err
	}
	return inTransaction(ctx, t.pool, func(tx *transaction) error {
		return tx.exec(ctx, "update "+positions+" set refused = '[]' where sink = $1 and next = $2", t.pageName(number),
			int64(end))
	})
}
