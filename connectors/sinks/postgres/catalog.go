package postgres

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"leat/internal/lists"
)

// tableShape is what the catalog of Postgres says about a table.
type tableShape struct {
	Version string // see tableVersion
	Name    string // without the schema; "" if the table is missing
	Kind    string // relkind of pg_class
	Comment string
	Columns []tableColumn
	Indexes []uniqueIndex
	// Policies has polcmd of pg_policy for each policy that permits something to the user; nil without row security.
	Policies *string
}

// Values of tableShape.Kind.
const (
	plainTable       = "r"
	partitionedTable = "p"
)

// tableColumn is a column of a table.
type tableColumn struct {
	Name   string
	Type   string // in SQL, with its length or digits; for a domain, that of its base type
	Domain string // "" if it has none
	// Scalar and Category are typname and typcategory of Type or, for an array, of its elements.
	Scalar, Category string
	Array            bool
	NotNull          bool
	Identity         bool   // generated always as identity
	Generated        string // the expression of a generated column
	Default          string // an expression
	Comment          string

	note *columnNote // nil unless the sink has made the column
}

// uniqueIndex is a unique index or an exclusion constraint.
type uniqueIndex struct {
	Name string
	// Two rows conflict if Predicate holds for both, and each operator holds for their values of the expression.
	Expressions, Operators []string
	Predicate              string
	Columns                []string // by expression; "" if that is more than a column
	Primary, Exclusion     bool
	Deferrable             bool
	Referenced             bool // by a foreign key
}

// tableVersion is an expression for a text that changes whenever the table c is altered or replaced: each change of a
// row in the catalog gives it another xmin. It takes a fraction of the time that describeTable does.
const tableVersion = `concat(c.oid, ' ', c.xmin,
	array(select xmin from pg_attribute where attrelid = c.oid and attnum > 0 order by attnum),
	array(select xmin from pg_index where indrelid = c.oid order by indexrelid),
	array(select xmin from pg_attrdef where adrelid = c.oid order by adnum),
	array(select xmin from pg_policy where polrelid = c.oid order by polname),
	array(select xmin from pg_description where objoid = c.oid order by classoid, objsubid))`

const describeTable = `select coalesce((select json_build_object('version', ` + tableVersion + `,
	'name', c.relname, 'kind', c.relkind, 'comment', obj_description(c.oid, 'pg_class'),
	'columns', (select json_agg(json_build_object(
			'name', a.attname, 'type', format_type(base.oid, base.typmod),
			'domain', case when own.typtype = 'd' then own.typname end,
			'scalar', s.typname, 'category', s.typcategory, 'array', t.typcategory = 'A',
			'notnull', a.attnotnull or own.typnotnull, 'identity', a.attidentity = 'a',
			case when a.attgenerated = '' then 'default' else 'generated' end,
				coalesce(pg_get_expr(d.adbin, d.adrelid), pg_get_expr(own.typdefaultbin, 0)),
			'comment', col_description(c.oid, a.attnum)) order by a.attnum)
		from pg_attribute a join pg_type own on own.oid = a.atttypid
		left join pg_attrdef d on d.adrelid = a.attrelid and d.adnum = a.attnum
		cross join lateral (with recursive below (oid, typmod, depth) as (
				select a.atttypid, a.atttypmod, 0
				union all
				select typbasetype, typtypmod, depth + 1 from below join pg_type using (oid) where typtype = 'd')
			select oid, typmod from below order by depth desc limit 1) base
		join pg_type t on t.oid = base.oid
		join pg_type s on s.oid = case when t.typcategory <> 'A' then t.oid else
			(select coalesce(nullif(e.typbasetype, 0), e.oid) from pg_type e where e.oid = t.typelem) end
		where a.attrelid = c.oid and a.attnum > 0 and not a.attisdropped),
	'indexes', (select json_agg(json_build_object(
			'name', (select relname from pg_class where oid = i.indexrelid),
			'expressions', parts.expressions, 'operators', parts.operators, 'columns', parts.columns,
			'predicate', pg_get_expr(i.indpred, i.indrelid), 'primary', i.indisprimary, 'exclusion', i.indisexclusion,
			'deferrable', not i.indimmediate,
			'referenced', c.relhastriggers and exists (select from pg_trigger
				where tgrelid = c.oid and tgconstrindid = i.indexrelid and tgconstrrelid <> 0)) order by i.indexrelid)
		from pg_index i cross join lateral (select
				json_agg(pg_get_indexdef(i.indexrelid, k, false) order by k) as expressions,
				json_agg(coalesce((select o.oprname::text from pg_constraint x join pg_operator o on o.oid = x.conexclop[k]
					where x.conrelid = c.oid and x.conindid = i.indexrelid), '=') order by k) as operators,
				json_agg((select attname from pg_attribute where attrelid = c.oid and attnum = i.indkey[k - 1])
					order by k) as columns
			from generate_series(1, i.indnkeyatts) k) parts
		where i.indrelid = c.oid and i.indisvalid and (i.indisunique or i.indisexclusion)),
	'policies', case when row_security_active(c.oid) then (select coalesce(string_agg(polcmd::text, '' order by oid), '')
		from pg_policy where polrelid = c.oid and polpermissive and exists (
			select from unnest(polroles) r where case when r = 0 then true else pg_has_role(r, 'usage') end)) end
	)::text from pg_class c where c.oid = to_regclass($1)), '{}')`

// describe reads the shape of a table.
func describe(ctx context.Context, tx *transaction, table pgx.Identifier) (*tableShape, error) {
	s, text := &tableShape{}, ""
	if err := tx.scan(ctx, []any{&text}, describeTable, table.Sanitize()); err != nil {
		return nil, err
	}
	if err := json.Unmarshal([]byte(text), s); err != nil {
		return nil, fmt.Errorf("the description of the table: %w", err)
	}
	for i := range s.Columns {
		c, note := &s.Columns[i], &columnNote{}
		if text, is := strings.CutPrefix(c.Comment, notePrefix); is && s.own() && json.Unmarshal([]byte(text), note) == nil {
			c.note = note
		}
	}
	return s, nil
}

var errAltered = errors.New("the table was altered while rows were written")

// confirm returns errAltered if the table no longer has this shape.
func (s *tableShape) confirm(ctx context.Context, tx *transaction, table pgx.Identifier) error {
	var now string
	err := tx.scan(ctx, []any{&now},
		"select coalesce((select "+tableVersion+" from pg_class c where c.oid = to_regclass($1)), '')", table.Sanitize())
	if err == nil && now != s.Version {
		return errAltered
	}
	return err
}

// The comment of a table says that a sink has created it, and the comment of a column how the sink has made it.
// Comments are dumped, restored and dropped with their table, and its owner can change them.
const (
	ownMark    = "Created by Leat"
	ownComment = ownMark + ", which adds and widens columns as long as this comment says so."
	notePrefix = "Leat: "
)

// columnNote is the comment of a column, after notePrefix.
type columnNote struct {
	Member string `json:"member"` // so that the column may be renamed
	Type   string `json:"type"`   // if the column has another type, the user has chosen that
	// Empty means that there was nothing but null to choose the type from.
	Empty bool `json:"empty,omitempty"`
}

// own reports whether a sink has created the table, and may alter it.
func (s *tableShape) own() bool { return strings.Contains(s.Comment, ownMark) }

// chosen reports whether the sink has chosen the present type of the column.
func (c *tableColumn) chosen() bool { return c.note != nil && c.note.Type == c.Type && c.Domain == "" }

// covers reports whether the index is unique among all rows and has all the columns.
func (x *uniqueIndex) covers(columns []string) bool {
	return !x.Exclusion && x.Predicate == "" &&
		!slices.ContainsFunc(columns, func(name string) bool { return !slices.Contains(x.Columns, name) })
}

// isOn reports whether the index makes exactly these columns unique.
func (x *uniqueIndex) isOn(columns []string) bool {
	return x.covers(columns) &&
		!slices.ContainsFunc(x.Columns, func(name string) bool { return !slices.Contains(columns, name) })
}

// primaryKey returns the primary key if it has exactly these columns, otherwise nil.
func (s *tableShape) primaryKey(columns []string) *uniqueIndex {
	if i := slices.IndexFunc(s.Indexes, func(x uniqueIndex) bool { return x.Primary && x.isOn(columns) }); i >= 0 {
		return &s.Indexes[i]
	}
	return nil
}

// arbitrates reports whether "on conflict" can name these columns.
func (s *tableShape) arbitrates(columns []string) bool {
	found := false
	for i := range s.Indexes {
		if x := &s.Indexes[i]; x.isOn(columns) {
			found = true
			if x.Deferrable {
				return false
			}
		}
	}
	return found
}

// findsRowsBy reports whether the columns can serve as a key. A view has no indexes, and those of a partitioned table
// have to include the columns that it is partitioned by.
func (s *tableShape) findsRowsBy(columns []string) bool {
	return s.Kind != plainTable && s.Kind != partitionedTable || slices.ContainsFunc(s.Indexes, func(x uniqueIndex) bool {
		return x.isOn(columns) || s.Kind == partitionedTable && x.covers(columns)
	})
}

// permits returns an error if row security would refuse or ignore a command for every row.
func (s *tableShape) permits(commands ...string) error {
	letters := map[string]string{"select": "r", "insert": "a", "update": "w", "delete": "d"}
	for _, command := range commands {
		if s.Policies != nil && !strings.ContainsAny(*s.Policies, "*"+letters[command]) {
			return fmt.Errorf("the table has row security, and no policy lets this user %s rows: create one", command)
		}
	}
	return nil
}

func quoted(name string) string { return pgx.Identifier{name}.Sanitize() }

func quotedList(names []string) string {
	return lists.Join(names, ", ", quoted)
}

// literal returns a string constant, for statements that take no parameters.
func literal(text string) string {
	return "E'" + strings.NewReplacer(`\`, `\\`, `'`, `''`).Replace(text) + "'"
}
