package postgres

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strconv"

	"github.com/jackc/pgx/v5"

	"leat/codecs"
	"leat/queries/sink"
)

// After a restore from a backup, a table has rows that were written after the backup, and no log says which. So a sink
// whose table has to equal a view notes its keys in the table leat_keys, in the same transaction as the rows, together
// with the run that wrote each of them last. A sweep deletes the rows of other runs.

const (
	keysTable = "leat_keys"
	makeKeys  = "create table if not exists " + keysTable +
		" (hash uuid primary key, sink text not null, key text not null, run text not null)"
)

// tableKeys are the keys of rows in a table: JSON objects with the members of the key, sorted by name. They can be
// written as withdrawn rows.
type tableKeys struct {
	*sink.KeyReader
	names []string
	order []int // of the parts, by name
	buf   []byte
}

// keyMembers returns the members of the key of a table, sorted.
func keyMembers(s *sink.Sink) (names []string) {
	for _, part := range s.Key {
		names = append(names, part.Members[0])
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func newTableKeys(s *sink.Sink) *tableKeys {
	k := &tableKeys{KeyReader: sink.NewKeyReader(s), names: keyMembers(s)}
	for _, name := range k.names {
		k.order = append(k.order, slices.IndexFunc(s.Key, func(part sink.KeyPart) bool { return part.Members[0] == name }))
	}
	return k
}

func (k *tableKeys) Key(row int) ([]byte, error) {
	k.buf = k.buf[:0]
	for i, name := range k.names {
		v, err := k.Part(row, k.order[i])
		if err != nil {
			return nil, err
		}
		k.buf = append(codecs.AppendJSONString(append(k.buf, "{,"[min(i, 1)]), name), ':')
		k.buf = codecs.AppendJSON(k.buf, v)
	}
	return append(k.buf, '}'), nil
}

// owner returns the name of the sink in leat_keys, and run that of its present run.
func (t *tableWriter) owner() string { return t.Sink.Name + "/" + t.Owner }
func (t *tableWriter) run() string   { return cmp.Or(t.retriedRun, t.ID+t.Saved.Run) }

// openKeys creates leat_keys if the sink notes its keys. If it may not create or change that table, it does without.
func (t *tableWriter) openKeys(ctx context.Context) error {
	if t.Owner == "" {
		return nil
	}
	var there, allowed bool
	err := inTransaction(ctx, t.pool, func(tx *transaction) error {
		err := tx.scan(ctx, []any{&there}, "select to_regclass($1) is not null", keysTable)
		if err == nil && !there {
			if err = lockName(ctx, tx, keysTable); err == nil {
				err = tx.exec(ctx, makeKeys)
			}
		}
		if err != nil {
			return err
		}
		return tx.scan(ctx, []any{&allowed}, "select bool_and(has_table_privilege('"+keysTable+"', needed)) "+
			"from unnest(array['select', 'insert', 'update', 'delete']) needed")
	})
	if sqlState(err) == insufficientPrivilege || sqlState(err) == invalidSchemaName {
		return nil
	}
	if allowed {
		t.noted = newTableKeys(&t.Sink)
	}
	return err
}

// noteWritten notes the keys of the rows that a batch has written.
func (t *tableWriter) noteWritten(ctx context.Context, b *tableBatch) error {
	if t.noted == nil {
		return nil
	}
	rows := slices.DeleteFunc(slices.Clone(b.rows), func(row *tableRow) bool { return !row.written })
	values := make([][]byte, len(rows))
	for i, row := range rows {
		values[i] = row.value
	}
	t.noted.Decode(values)
	exist := make(map[string]bool, len(rows))
	for i, row := range rows {
		if key, err := t.noted.Key(i); err == nil {
			exist[string(key)] = !row.withdrawn
		}
	}
	return t.note(ctx, b.tx, exist)
}

// note records for each key that this run has written it, or that it does not exist.
func (t *tableWriter) note(ctx context.Context, tx *transaction, exist map[string]bool) (err error) {
	if t.noted == nil {
		return nil
	}
	var keys, hashes, gone []string
	for key, exists := range exist {
		sum := sha256.Sum256([]byte(t.owner() + key))
		hash := hex.EncodeToString(sum[:16])
		if exists {
			keys, hashes = append(keys, key), append(hashes, hash)
		} else {
			gone = append(gone, hash)
		}
	}
	if gone != nil {
		err = tx.exec(ctx, "delete from "+keysTable+" where hash = any($1::text[]::uuid[])", gone)
	}
	if err == nil && keys != nil {
		err = tx.exec(ctx, "insert into "+keysTable+" as k (sink, hash, key, run) "+
			"select $1::text, hash::uuid, key, $2::text from unnest($3::text[], $4::text[]) as written (hash, key) "+
			"on conflict (hash) do update set run = excluded.run where k.run <> excluded.run",
			t.owner(), t.run(), hashes, keys)
	}
	return err
}

// eachOfOtherRuns calls take with batches of the keys that other runs have written last. take may change the notes.
func (t *tableWriter) eachOfOtherRuns(ctx context.Context, tx *transaction, take func(keys [][]byte) error) error {
	err := tx.exec(ctx, "declare leat_stale no scroll cursor for select key from "+keysTable+
		" where sink = $1 and run <> $2", t.owner(), t.run())
	for err == nil {
		var keys [][]byte
		if keys, err = fetchKeys(ctx, tx); err != nil || len(keys) == 0 {
			break
		}
		err = take(keys)
	}
	return err
}

func fetchKeys(ctx context.Context, tx *transaction) ([][]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, tx.timeout)
	defer cancel()
	rows, err := tx.tx.Query(ctx, "fetch "+strconv.Itoa(sink.BatchRows)+" from leat_stale")
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, pgx.RowTo[[]byte])
}
