package postgres

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"leat/connectors/sources/postgres/catalog"
	"leat/connectors/sources/postgres/introspect"
	"leat/connectors/sources/postgres/pgsql"
	"leat/log"
	"leat/queries/source/store"
)

// The bound of a partition is its constraint as SQL, such as ((day IS NOT NULL) AND (day = 2)). It uses only key
// columns. So it determines which keys of the topic belong to the partition, even after the partition has been dropped.

const (
	// maxBounds limits the number of partition bounds in a region, because Postgres tests each key against each bound.
	maxBounds = 256
	// boundsPerQuery is the number of partition bounds that one statement reads. It limits the locks that are held.
	boundsPerQuery = 100
)

// region is the part of a table that some present or former partitions cover.
type region struct {
	bounds []string
	since  log.Offset // stale keys of these partitions can occur only from this topic offset on
}

func (g *region) add(bound string) {
	if !slices.Contains(g.bounds, bound) && len(g.bounds) <= maxBounds {
		g.bounds = append(g.bounds, bound)
	}
}

func (g *region) isUsable() bool {
	return len(g.bounds) <= maxBounds && !slices.Contains(g.bounds, "")
}

// anyOf returns a condition for the rows within any of bounds, or "" if bounds is empty.
func anyOf(bounds []string) string {
	if len(bounds) == 0 {
		return ""
	}
	return "((" + strings.Join(bounds, ") OR (") + "))"
}

// checkNames discards the stored bounds if a key column has been renamed since they were read. It returns true if they
// are still valid.
func (p *partitions) checkNames(s shape) bool {
	var names []string
	for _, i := range s.Key {
		names = append(names, s.Columns[i].Name)
	}
	if slices.Equal(p.Names, names) {
		return true
	}
	p.Bounds = nil
	if len(p.Queued)+len(p.Copying) == 0 {
		p.Names = names
	}
	return false
}

// forgetBounds discards the stored partition bounds that may have changed between two reads of the catalogs: the older
// was and the newer o.
func (p *partitions) forgetBounds(was introspect.Versions, o catalog.Observed) {
	sameSet := maps.EqualFunc(was.Files, o.Versions.Files, stayedAttached)
	maps.DeleteFunc(p.Bounds, func(oid uint32, _ string) bool {
		return !stayedAttached(was.Files[oid], o.Versions.Files[oid]) || !sameSet && o.Storage[oid].Default
	})
}

// loadBounds reads and stores the partition bounds of t that are not stored yet. o must list the same partitions as
// t.detail.Shape.
func (ex *examiner) loadBounds(t *table, o catalog.Observed) error {
	d := &t.detail
	if !d.Shape.Partitioned || len(d.Shape.Key) == 0 {
		return nil
	}
	d.Partitions.checkNames(d.Shape)
	var missing []uint32
	for oid, f := range o.Versions.Files {
		if _, has := d.Partitions.Bounds[oid]; !has && f.Node != 0 {
			missing = append(missing, oid)
		}
	}
	bounds, err := ex.readBounds(o, missing)
	if len(bounds) > 0 {
		maps.Copy(bounds, d.Partitions.Bounds)
		d.Partitions.Bounds = bounds
		t.describe(nil)
	}
	return err
}

// boundsSQL returns the bounds of some partitions, and then the xmin of their rows in pg_inherits. The first statement
// locks the partitions. The second reveals whether one was detached and attached again since the catalogs were last
// read.
//
// The text of a constraint omits the collation of the partition key. So the bound is NULL if that differs from the
// collation of the column.
const boundsSQL = `
SET LOCAL lock_timeout = '100ms';
SELECT p.oid, CASE WHEN NOT EXISTS (
	SELECT FROM pg_partition_ancestors(p.oid) above JOIN pg_partitioned_table ON partrelid = above.relid,
		unnest(partattrs::int2[], partcollation::oid[]) k(number, rules), pg_attribute
	WHERE attrelid = partrelid AND attnum = k.number AND attcollation <> k.rules
) THEN pg_get_partition_constraintdef(p.oid) END, NULL FROM unnest('%[1]s'::oid[]) p(oid);
SELECT inhrelid, NULL, xmin FROM pg_inherits WHERE inhrelid = ANY ('%[1]s')`

// readBounds returns the bounds that the partitions oids had in o. An unusable bound is "". Bounds that cannot be read
// at present are missing from the result.
func (ex *examiner) readBounds(o catalog.Observed, oids []uint32) (map[uint32]string, error) {
	bounds := map[uint32]string{}
	for some := range slices.Chunk(oids, boundsPerQuery) {
		read := map[uint32]string{}
		ok, err := ex.probe(fmt.Sprintf(boundsSQL, pgsql.OIDArray(some)), func(row [][]byte) {
			oid := uint32(pgsql.ParseInt(string(row[0])))
			if row[2] == nil {
				read[oid] = string(row[1])
			} else if strings.HasSuffix(o.Versions.Files[oid].Attached, "/"+string(row[2])) {
				bounds[oid] = read[oid]
			}
		})
		if !ok {
			return bounds, err
		}
	}
	return bounds, nil
}

// keyTypesSQL returns the type and the collation of a column.
const keyTypesSQL = `
SELECT format_type(%[3]d, %[4]d), (SELECT ' COLLATE ' || attcollation::regcollation FROM pg_attribute
	WHERE attrelid = %[1]d AND attnum = %[2]d AND attcollation <> 0);`

// withinSQL evaluates a condition for each key in a JSON array. Where the result is true or NULL, it returns the key's
// position and that result.
const withinSQL = `
SELECT e.n, c.value FROM json_array_elements(%s) WITH ORDINALITY e(key, n),
	LATERAL (SELECT %[3]s AS value FROM (SELECT %[2]s) k) c WHERE c.value IS NOT FALSE`

// keysWithin calls visit for each key in the topic that lies within the partition bounds, and whose newest record has
// an offset in [from, before). It stops when visit returns false. Postgres evaluates the bounds, without reading the
// table. ok is false if Postgres cannot evaluate them.
func (ex *examiner) keysWithin(t *table, bounds []string, from, before log.Offset, visit func(key []byte) bool) (
	ok bool, err error,
) {
	if from >= before {
		return true, nil
	}
	columns, ok, err := ex.keyColumnsSQL(t.detail.Shape)
	if !ok {
		return false, err
	}
	if err := ex.progress.mark(); err != nil {
		return false, err
	}
	more := true
	err = t.writer.Keys(from, before, func(keys [][]byte) (bool, error) {
		list := keysAsJSON(keys, len(t.detail.Shape.Key))
		sure := !strings.ContainsRune(list, utf8.RuneError) // keysAsJSON replaces bytes that are invalid UTF-8
		ok, err = ex.probe(fmt.Sprintf(withinSQL, pgsql.QuoteText(list), columns, anyOf(bounds)), func(row [][]byte) {
			if sure = sure && row[1] != nil; sure && more {
				more = visit(keys[pgsql.ParseInt(string(row[0]))-1])
			}
		})
		ok = ok && sure
		if err == nil {
			err = ex.progress.markIfLarge()
		}
		return ok && more, err
	})
	return ok, err
}

// keyColumnsSQL returns a SELECT list that extracts the key columns from the JSON array e.key.
func (ex *examiner) keyColumnsSQL(s shape) (list string, ok bool, err error) {
	var (
		sql     strings.Builder
		columns []string
	)
	for _, i := range s.Key {
		c := s.Columns[i]
		if c.Text.Money { // the topic's keys may have other decimal places than Postgres would parse
			return "", false, nil
		}
		fmt.Fprintf(&sql, keyTypesSQL, s.OID, c.Number, c.TypeOID, c.Modifier)
	}
	ok, err = ex.probe(sql.String(), func(row [][]byte) {
		c, value := s.Columns[s.Key[len(columns)]], fmt.Sprintf("(e.key->>%d)", len(columns))
		if c.Type == store.Bytes && !c.Array {
			value = "decode(" + value + ", 'base64')"
		}
		columns = append(columns, fmt.Sprintf("%s::%s%s AS %s", value, row[0], row[1], pgsql.QuoteName(c.Name)))
	})
	return strings.Join(columns, ", "), ok, err
}

// keysAsJSON converts record keys to a JSON array, with an array of column values for each key. pgtext.AppendKey
// describes the format of record keys.
func keysAsJSON(keys [][]byte, columns int) string {
	list := []byte{'['}
	for _, key := range keys {
		if columns == 1 {
			if key[0] != '"' {
				key, _ = json.Marshal(string(key)) // a string can always be marshalled
			}
			key = slices.Concat([]byte("["), key, []byte("]"))
		}
		list = append(append(list, key...), ',')
	}
	list[len(list)-1] = ']'
	return string(list)
}
