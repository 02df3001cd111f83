package chunks

import (
	"context"
	"fmt"
	"strings"

	"leat/connectors/sources/postgres/introspect"
	"leat/connectors/sources/postgres/pgsession"
	"leat/connectors/sources/postgres/pgsql"
)

// KeyOrder builds the SQL conditions that find rows by their key. Keys are compared only by Postgres, so any type and
// collation works.
type KeyOrder []keyColumn

type keyColumn struct {
	name string // the column name, quoted as a SQL identifier
	// base is the column's type with domains resolved, because some domains have no operators.
	//
	// operators is the schema that has the index's comparison operators. For a type from an extension, the operators on
	// the search path may sort differently from the index.
	base, operators string
}

// keyColumnSQL returns the base type of a key column, and the schema of its index's comparison operators. $1 is the
// table, $2 the column number and $3 the column's type. Only B-tree indexes count, because other indexes, such as the
// one behind a WITHOUT OVERLAPS key, define no order.
const keyColumnSQL = `
WITH RECURSIVE types AS (
	SELECT oid, typbasetype FROM pg_type WHERE oid = $3
	UNION SELECT t.oid, t.typbasetype FROM types JOIN pg_type t ON t.oid = types.typbasetype
)
SELECT coalesce((SELECT format_type(oid, -1) FROM types WHERE typbasetype = 0), 'text'), coalesce((
	SELECT c.opcnamespace::regnamespace::text
	FROM pg_index i, unnest(i.indkey::int2[], i.indclass::oid[]) k(number, class), pg_opclass c
	WHERE i.indrelid = $1 AND i.indisunique AND k.number = $2 AND c.oid = k.class AND c.opcdefault
		AND c.opcmethod = (SELECT oid FROM pg_am WHERE amname = 'btree')
	ORDER BY i.indisreplident DESC, i.indisprimary DESC LIMIT 1
), 'pg_catalog')`

// LoadKeyOrder looks up how Postgres sorts a table's key. The elements of key are indexes into the columns slice.
func LoadKeyOrder(
	ctx context.Context, c *pgsession.Control, table uint32, columns []introspect.Column, key []int,
) (order KeyOrder, err error) {
	for _, i := range key {
		column := columns[i]
		rows, err := c.Query(ctx, keyColumnSQL, fmt.Sprint(table), fmt.Sprint(column.Number), fmt.Sprint(column.TypeOID))
		if err != nil {
			return nil, fmt.Errorf("read the type of the key: %w", err)
		}
		order = append(order, keyColumn{name: pgsql.QuoteName(column.Name), base: rows[0][0], operators: rows[0][1]})
	}
	return order, nil
}

func (c keyColumn) compare(operator string, text []byte) string {
	return fmt.Sprintf("%s::%s OPERATOR(%s.%s) %s::%[2]s", c.name, c.base, c.operators,
		operator, pgsql.QuoteText(string(text)))
}

// Equal returns a SQL condition that the i-th key column equals texts[i], for each element of texts.
func (o KeyOrder) Equal(texts [][]byte) string {
	conditions := []string{"true"}
	for i, text := range texts {
		conditions = append(conditions, o[i].compare("=", text))
	}
	return strings.Join(conditions, " AND ")
}

// selectAfter returns a query for the rows that follow lastKey in key order, at most maxRows of them. If lastKey is
// nil, the query starts at the first row.
//
// A row comparison would need the same operator for all columns. So the query has one index range per column instead:
// the key (1, 5) is followed by the rows with a = 1 AND b > 5, and then by those with a > 1. UNION ALL keeps that order
// as long as there are no parallel workers.
func (o KeyOrder) selectAfter(columns, from string, lastKey [][]byte, maxRows int) string {
	names := make([]string, len(o))
	for i, c := range o {
		names[i] = c.name
	}
	where := func(condition string) string {
		return fmt.Sprintf("SELECT %s FROM %s WHERE %s ORDER BY %s LIMIT %d", columns, from, condition,
			strings.Join(names, ", "), maxRows)
	}
	if lastKey == nil {
		return where("true")
	}
	var ranges []string
	for i := len(o) - 1; i >= 0; i-- {
		ranges = append(ranges, where(o.Equal(lastKey[:i])+" AND "+o[i].compare(">", lastKey[i])))
	}
	if len(ranges) == 1 {
		return ranges[0]
	}
	return fmt.Sprintf("(%s) LIMIT %d", strings.Join(ranges, ") UNION ALL ("), maxRows)
}
