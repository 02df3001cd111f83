package sink

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"leat/internal/fault"
	"leat/log"
	"leat/queries/output"
)

func (t *tableWriter) write(ctx context.Context, to log.Offset) error {
	t.rows = t.rows[:0]
	end, err := output.Scan(t.Logs, t.log(), t.at, min(to, t.at+batchRows), batchBytes, &t.buf,
		func(_ log.Offset, values, keys [][]byte) {
			for i, value := range values {
				t.rows = append(t.rows, tableRow{slices.Clone(value), output.IsWithdrawal(keys[i])})
			}
		})
	if err != nil {
		return err
	}
	if end == t.at {
		return errShort(t.log(), end, to)
	}
	if err := t.transact(ctx); err != nil {
		return t.retryable(err)
	}
	t.at = t.end
	switch {
	case len(t.failed) > 0 && t.StopOnError:
		return errStopped(t.at, t.failed[0].Reason)
	case len(t.failed) > 0:
		return t.bury(ctx)
	case t.at-t.saved.From >= maxUnsaved:
		return t.rest(ctx)
	}
	return nil
}

// transact writes the rows and the position after them.
func (t *tableWriter) transact(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, databaseTimeout)
	defer cancel()
	if t.statement == "" {
		if err := t.prepare(ctx); err != nil {
			return err
		}
	}
	return pgx.BeginFunc(ctx, t.pool, func(tx pgx.Tx) error {
		var now log.Offset
		err := tx.QueryRow(ctx, "select next from "+positions+" where sink = $1 for update", t.name()).Scan(&now)
		if err == nil && now != t.at {
			err = fault.New(fault.Conflict, "fenced", "another node writes the rows")
		}
		if err != nil {
			return err
		}
		t.end, t.failed = t.at, nil
		if err := t.put(ctx, tx, t.rows); err != nil {
			return err
		}
		refused := []byte("[]")
		if len(t.failed) > 0 && !t.StopOnError {
			if refused, err = json.Marshal(t.failed); err != nil {
				return err
			}
		}
		_, err = tx.Exec(ctx, "update "+positions+" set next = $2, refused = $3 where sink = $1", t.name(), t.end, refused)
		return err
	})
}

// put writes the rows from t.end on. If Postgres refuses one of them, put finds it by halving.
func (t *tableWriter) put(ctx context.Context, tx pgx.Tx, rows []tableRow) error {
	if t.StopOnError && len(t.failed) > 0 || len(t.failed) == maxRefused {
		return nil
	}
	text, withdrawn := []byte{'['}, []int64{}
	for i, row := range rows {
		if i > 0 {
			text = append(text, ',')
		}
		if text = append(text, row.value...); row.withdrawn {
			withdrawn = append(withdrawn, int64(i)+1)
		}
	}
	err := pgx.BeginFunc(ctx, tx, func(tx pgx.Tx) error { // a savepoint
		_, err := tx.Exec(ctx, t.statement, string(append(text, ']')), withdrawn)
		return err
	})
	reason, refused := refusalOf(err)
	switch {
	case err == nil:
		t.end += log.Offset(len(rows))
		return nil
	case !refused:
		return err
	case len(rows) > 1:
		half := len(rows) / 2
		if err := t.put(ctx, tx, rows[:half]); err != nil {
			return err
		}
		return t.put(ctx, tx, rows[half:])
	}
	t.failed = append(t.failed, *skipOf(t.end, errors.New(reason)))
	if !t.StopOnError {
		t.end++
	}
	return nil
}

// refusalOf returns why Postgres refuses a row. refused is false for errors that do not depend on the row.
func refusalOf(err error) (reason string, refused bool) {
	var e *pgconn.PgError
	if !errors.As(err, &e) {
		return "", false
	}
	// Values that do not fit, constraints, those of views, exceptions of triggers, and values that are too complex.
	refused = slices.Contains([]string{"22", "23", "44", "P0", "54"}, e.Code[:2])
	if reason = e.Message; e.Detail != "" {
		reason += ": " + e.Detail
	}
	return reason, refused
}

// statementFor returns the statement that writes rows. $1 is a JSON array of rows, $2 has the numbers from 1 of those
// that are withdrawn. With a key, only the last row of each key counts.
func (t *tableWriter) statementFor(columns []tableColumn) string {
	var names, declared, values, updates []string
	keys := t.keyColumns()
	for i := range columns {
		name := quoted(columns[i].name)
		typeName, value := columns[i].read()
		names, declared = append(names, name), append(declared, name+" "+typeName)
		values = append(values, value+" as "+name)
		if !slices.Contains(keys, name) {
			updates = append(updates, name+" = excluded."+name)
		}
	}
	table, all := t.table.Sanitize(), strings.Join(names, ", ")
	text := "with read as (select " + strings.Join(values, ", ") + ", leat_row from rows from (" +
		"json_to_recordset($1::text::json) as (" + strings.Join(declared, ", ") + ")) " +
		"with ordinality as r (" + all + ", leat_row))"
	from := "read"
	if keys != nil {
		key, same := strings.Join(keys, ", "), make([]string, len(keys))
		for i, name := range keys {
			same[i] = "t." + name + " = last." + name
		}
		from = "last"
		text += ", last as (select distinct on (" + key + ") * from read order by " + key + ", leat_row desc)" +
			", withdrawn as (delete from " + table + " t using last where " + strings.Join(same, " and ") +
			" and leat_row = any($2::bigint[]))"
	}
	text += " insert into " + table + " (" + all + ") select " + all + " from " + from +
		" where leat_row <> all($2::bigint[]) order by leat_row"
	switch {
	case keys != nil && updates != nil:
		text += " on conflict (" + strings.Join(keys, ", ") + ") do update set " + strings.Join(updates, ", ")
	case keys != nil:
		text += " on conflict do nothing"
	}
	return text
}
