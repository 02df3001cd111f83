package snapshot

import (
	"bytes"
	"slices"

	"leat/codecs"
	"leat/log"
	"leat/log/tiered"
	"leat/queries/spec/sqltable"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// CheckRecordKeys returns an error if the producer of a table gives its records other keys than statements do. A row
// would then have records under two keys: the producer's deletions would miss it, and it would return once compaction
// has dropped the record of a DELETE. Only the oldest record on the disks is looked at.
func (r *Reader) CheckRecordKeys(table *sqltable.Definition) error {
	if table.Key == nil {
		return nil
	}
	topic, _ := r.config.Topics.Topic(table.Topic)
	for p := range topic.Partitions {
		at, err := r.config.Topics.Partition(topic.Name, p)
		first := tiered.FirstLocal(at)
		if err != nil || first == at.Next {
			continue
		}
		frames, _ := r.config.Topics.Read(topic.Name, p, first, 1, nil) // a write does not depend on this record
		records := frames.Records(first)
		if record, ok := records.Next(); ok && len(record.Key) > 0 && len(record.Value) > 0 {
			return checkRecordKey(table, record.Key, record.Value)
		}
	}
	return nil
}

// RowKeys returns a function that gives the key under which statements write the row that a record changes. A producer
// may have given the record no key, or another one. The function is not safe for concurrent use.
func RowKeys(table *sqltable.Definition) func(*log.Record) []byte {
	k := newKeyReader(Table{Definition: table})
	return func(r *log.Record) []byte {
		if key, _ := k.of(r); key != nil {
			return key
		}
		return r.Key
	}
}

// KeyedAlike reports whether the keys of two tables consist of the same fields, with the same types.
func KeyedAlike(a, b *sqltable.Definition) bool {
	return slices.EqualFunc(a.Key, b.Key, func(x, y string) bool {
		c, d := a.Column(x), b.Column(y)
		return c.Path().Equal(d.Path()) && (c.Type == d.Type || c.Type.IsInteger() && d.Type.IsInteger() ||
			isVarying(c.Type) && isVarying(d.Type))
	})
}

func isVarying(t sqltype.Type) bool { return t.IsText() && t.Base != sqltype.Char }

// HasOneKey reports whether the key of a row has only one notation, so that the row can be looked up by its record key.
// The values are as Definition.RecordKey takes them.
func HasOneKey(table *sqltable.Definition, row []codecs.Value) bool {
	return !slices.ContainsFunc(Table{Definition: table}.keyColumns(), func(i int) bool {
		return !hasOneNotation(table.Columns[i].Type, row[i:i+1])
	})
}

func checkRecordKey(table *sqltable.Definition, key, row []byte) error {
	k := newKeyReader(Table{Definition: table})
	own, ok := k.ofRow(row)
	if !ok || bytes.Equal(own, key) {
		return nil
	}
	if !HasOneKey(table, k.row) && !bytes.Equal(key, table.AmbiguousKey(k.row)) {
		return nil
	}
	return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
		"cannot change %q, because the keys of its records are not the plain values of its PRIMARY KEY", table.Name).
		WithHint("Produce records with the producer's keys, or copy the rows to a new table with INSERT … SELECT.")
}
