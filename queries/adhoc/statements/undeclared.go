package statements

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json/jsontext"
	"slices"

	"leat/queries/results/snapshot"
	"leat/queries/sql/sqlstate"
)

// keepUndeclared gives the records of updated rows the fields of their old records for which the table has no columns.
// It follows the last call of put. A line of text or CSV has no such fields.
func (w *writer) keepUndeclared(ctx context.Context) error {
	if len(w.seen) == 0 || w.table.HasLines() {
		return nil
	}
	fields, kept := newUndeclaredFields(w), map[string][]byte{}
	err := w.eachOldRecord(ctx, func(key string, record []byte) error {
		members, err := fields.of(record)
		if err != nil {
			return sqlstate.Errorf(sqlstate.FeatureNotSupported, "cannot update the row %s of %q, because the other fields "+
				"of its record cannot be kept: %v", shownKey(key), w.table.Name, err).WithHint("Produce a record to its topic.")
		}
		if members == nil {
			return nil
		}
		kept[key] = members
		return w.held.add(keyBytes(key) + 2*len(members))
	})
	if err != nil || len(kept) == 0 {
		return err
	}
	return w.records.Rewrite(func(key, value []byte) ([]byte, error) {
		members := kept[cmp.Or(w.oldKeys[string(key)], string(key))]
		if members == nil {
			return value, nil
		}
		value = slices.Concat(value[:len(value)-1], members, []byte{'}'})
		return value, w.checkSize(len(key) + len(value))
	})
}

// eachOldRecord calls take with the records of the rows in w.seen. If another client has changed one since the
// statement read it, the write is going to be refused.
func (w *writer) eachOldRecord(ctx context.Context, take func(key string, record []byte) error) error {
	pending := w.pendingIn(w.topic.Name)
	var committed [][]byte
	for key := range w.seen {
		if record, written := pending.Row([]byte(key)); !written {
			committed = append(committed, []byte(key))
		} else if err := take(key, []byte(record)); err != nil {
			return err
		}
	}
	if committed == nil {
		return nil
	}
	reader := w.queries.Snapshots
	rows, err := reader.FindRows(ctx, snapshot.Table{Definition: w.declared, Ends: w.records.Ends()},
		slices.Values(committed))
	if err != nil {
		return err
	}
	return reader.ReadRows(ctx, w.topic.Name, rows, take)
}

// undeclaredFields finds the members of JSON records that are not stored columns of a table.
type undeclaredFields struct {
	declared map[string]bool
	input    bytes.Buffer
	decoder  jsontext.Decoder
	name     []byte
}

func newUndeclaredFields(w *writer) *undeclaredFields {
	f := &undeclaredFields{declared: map[string]bool{}}
	for _, c := range w.table.Columns {
		f.declared[cmp.Or(c.Member, c.Name)] = true
	}
	return f
}

// of returns those members of a record as they are written, each after a comma. It returns nil if there are none.
func (f *undeclaredFields) of(record []byte) (members []byte, _ error) {
	f.input.Reset()
	f.input.Write(bytes.TrimPrefix(record, []byte("\ufeff")))
	d := &f.decoder
	d.Reset(&f.input, jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	if _, err := d.ReadToken(); err != nil {
		return nil, err
	}
	for d.PeekKind() == '"' {
		quoted, err := d.ReadValue()
		if err != nil {
			return nil, err
		}
		f.name, _ = jsontext.AppendUnquote(f.name[:0], quoted) // it fails only for invalid UTF-8, which no column has
		keeps := !f.declared[string(f.name)]
		if keeps {
			members = append(append(append(members, ','), quoted...), ':')
		}
		value, err := d.ReadValue()
		if err != nil {
			return nil, err
		}
		if keeps {
			members = append(members, value...)
		}
	}
	_, err := d.ReadToken()
	return members, err
}
