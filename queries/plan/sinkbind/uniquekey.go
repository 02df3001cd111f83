package sinkbind

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/output"
	"leat/queries/plan/internal/rowformat"
	"leat/queries/relation"
	"leat/queries/sink"
	"leat/queries/spec"
	"leat/queries/spec/advice"
)

// checkUniqueKey checks that no two rows of a query over tables can have the same sink key. For that, the sink key must
// include the identity of the rows, which is the set of columns that makes them unique.
func (b *binder) checkUniqueKey() {
	i := slices.IndexFunc(b.Sinks, func(s sink.Sink) bool { return s.Log == output.Results })
	if i < 0 || b.Sinks[i].Key == nil {
		return
	}
	to := &b.Sinks[i]
	first := &to.Keys[0]
	if b.query.Rows.Numbered() && b.query.SQL == nil {
		b.Invalid(first.At, `several rows of the stream may have the same %q, and the first to leave would delete the `+
			`others: add "group_by": [%[1]q] and aggregates, or read the source as a table with that key`, first.Text)
		return
	}
	var keys []spec.Field
	for _, key := range to.Keys {
		keys = append(keys, b.elementsOf(key)...)
	}
	b.requireInKey(to, func(part int) bool {
		return slices.ContainsFunc(keys, func(key spec.Field) bool { return b.covers(key, part) })
	})
}

// checkGroupKey checks that the groups of a stream do not overwrite each other in a target that keeps one row per key.
// The key has to depend on all that the rows are grouped by. Without the window, it has the latest one of each group.
func (b *binder) checkGroupKey() {
	rows := b.query.Rows
	i := slices.IndexFunc(b.Sinks, func(s sink.Sink) bool {
		return s.Log == output.Results && s.Key != nil && (s.Namespace != "" || s.Columns)
	})
	if i < 0 || b.Existing || b.query.Flawed || b.Found() > 0 || !rows.Grouped || rows.OverTables() {
		return
	}
	if top, _ := relation.Find[relation.TopN](rows); top.N == 1 { // fewer fields identify the best group
		return
	}
	var used []string
	for _, part := range b.Sinks[i].Key {
		used = append(used, part.Members...)
	}
	// SQL groups some types, such as numeric, by a hidden form, and outputs an aggregate that has the value.
	mayStandIn := false
	for at, fixed := range rows.FixedMembers() {
		mayStandIn = mayStandIn || b.query.SQL != nil && !fixed && slices.Contains(used, rows.Members[at])
	}
	b.requireInKey(&b.Sinks[i], func(part int) bool {
		column := rows.Canonical(b.query.Identity()[part].ID)
		reads := func(member string) bool {
			e, err := rows.Value(codecs.MemberPath(member))
			return err != nil ||
				slices.ContainsFunc(e.Reads(), func(id relation.ColumnID) bool { return rows.Canonical(id) == column })
		}
		return slices.ContainsFunc(used, reads) || mayStandIn && !slices.ContainsFunc(rows.Members, reads)
	})
}

// requireInKey reports the requiredKeyColumns that the key of a sink does not have.
func (b *binder) requireInKey(to *sink.Sink, has func(part int) bool) {
	first, identity, needed := &to.Keys[0], b.query.Identity(), b.requiredKeyColumns()
	for _, part := range needed {
		switch {
		case has(part):
		case b.query.SQL != nil:
			b.Invalid(first.At, "several rows of this statement may have the same %q: %s", first.Text,
				b.sqlKeyAdvice(to, needed))
			return
		default:
			b.Invalid(first.At, "several rows of this query may have the same %q, so the key has to have %s too%s",
				first.Text, identity[part].Name, b.keyAdvice(to, needed, part))
		}
	}
}

// requiredKeyColumns returns the columns that a sink key must include to be unique, as indexes into the rows' unique
// key, b.query.Identity(). It omits columns that are always null. It also omits the hidden columns (relation.Present)
// that a join adds only to tell apart rows with null keys.
func (b *binder) requiredKeyColumns() (parts []int) {
	nulls := b.query.Rows.Nulls()
	for part, c := range b.query.Identity() {
		if !c.IsPresent() && (b.query.Rows.Grouped || !nulls.Has(c.ID)) {
			parts = append(parts, part)
		}
	}
	return parts
}

// elementsOf splits a sink key expression that is an array, such as [id, line], into its elements. For any other
// expression, the result contains only key itself.
func (b *binder) elementsOf(key spec.Field) (fields []spec.Field) {
	if key.Expr == "" || slices.Contains(b.query.Rows.Members, key.Text) {
		return []spec.Field{key}
	}
	e, err := expr.Parse(key.Expr, &expr.Fields{})
	if err != nil || len(e.Elements()) < 2 { // bindKey reports the parse error
		return []spec.Field{key}
	}
	for _, element := range e.Elements() {
		field := spec.Field{Text: element.String(), Expr: element.String(), At: key.At}
		if _, is := element.IsField(); is {
			field.Path, field.Expr = element.Field(), ""
		}
		fields = append(fields, field)
	}
	return fields
}

// isOutsideIdentity reports whether field is not part of the unique key of the output rows. It is meant for joins that
// output the complete rows of both sides.
func (b *binder) isOutsideIdentity(field spec.Field) bool {
	return !slices.ContainsFunc(b.query.Identity(), func(of relation.Column) bool {
		return of.IsField() && field.Expr == "" && of.Path.Equal(field.Path)
	})
}

// covers reports whether an output field includes column i of the rows' unique key, b.query.Identity(). The field may
// be the column itself, or an array that contains it.
func (b *binder) covers(field spec.Field, i int) bool {
	rows, identity := b.query.Rows, b.query.Identity()
	if rows.Members == nil || rows.WholePairs() {
		return field.Expr == "" && identity[i].Path.Equal(field.Path) && b.preserves(identity[i])
	}
	name := field.Text
	// As in bindKey, the text is read as a path only if no output field has exactly that name.
	if !slices.Contains(rows.Members, name) && field.Expr == "" {
		name = rowformat.ColumnName(field.Path)
	}
	if !slices.Contains(rows.Members, name) {
		return false
	}
	e, _ := rows.Value(codecs.MemberPath(name)) // looking up an output field cannot fail
	has := func(column, part int) bool {
		return rows.Canonical(e.Inputs[column]) == rows.Canonical(identity[part].ID)
	}
	if first, second, is := e.Tree.IsEither(); is && rows.Selected().EitherKey {
		// The field has the form left_key ?? right_key, which is unique in an outer join: when a row gains or loses its
		// match, the old joined row is withdrawn before the new one reuses the key.
		return has(first, 0) && has(second, 1) || has(first, 1) && has(second, 0)
	}
	return slices.ContainsFunc(e.Tree.Underlying().Elements(), func(element *expr.Expr) bool {
		column, is := element.IsField()
		return is && has(column, i)
	})
}

// preserves reports whether key column c reaches the output unchanged. Even in a query that outputs whole input rows, a
// plan step such as a lookup may overwrite the column.
func (b *binder) preserves(c relation.Column) bool {
	return c.IsField() && b.query.Rows.Selected().Reaches(c)
}

// keyAdvice returns the advice to append to the error about a sink key that is not unique. missingIndex
// identifies the column that the key lacks, and keyIndexes all columns that it must have. Both index
// b.query.Identity().
func (b *binder) keyAdvice(to *sink.Sink, keyIndexes []int, missingIndex int) string {
	identity := b.query.Identity()
	switch {
	case identity[missingIndex].Name == relation.UnionEntry:
		var keys []string
		for _, key := range to.Keys {
			keys = append(keys, fmt.Sprintf("%q", key.Text))
		}
		return fmt.Sprintf(`, which is not an output field: several tables of the union may have that key, so add `+
			`"group_by": [%s] and aggregates`, strings.Join(keys, ", "))
	case identity[missingIndex].Name == relation.Rank:
		return fmt.Sprintf(`, which is not an output field: if the field is unique, read the source as a table with `+
			`"table": {"key": %q}`, to.Keys[0].Text)
	case identity[missingIndex].Hidden && strings.Contains(identity[missingIndex].Name, relation.Serial):
		return fmt.Sprintf(`, which is not an output field: group the rows by %q`, to.Keys[0].Text)
	case identity[missingIndex].Hidden && strings.Contains(identity[missingIndex].Name, relation.ElementIndex):
		return `: give it a name with "index" in "unnest"`
	case identity[missingIndex].Hidden && b.lookupOver(identity[missingIndex]) != "":
		return fmt.Sprintf(`, but a lookup replaces the field %[1]q: give its value another name in "as", pass %[1]q on in `+
			`"select", and use it as the key`, b.lookupOver(identity[missingIndex]))
	case b.query.Rows.Members == nil && identity[missingIndex].IsField() && !b.preserves(identity[missingIndex]):
		return `, but a lookup replaces that field: give its value another name in "as"`
	case identity[missingIndex].Hidden:
		return `: pass it on in the "select" of each stage before, under the same name in all tables of a union`
	case b.query.Rows.Selected().EitherKey:
		return fmt.Sprintf(`, or be the key of either side, as with the field "id": "%s ?? %s" in "select"`,
			identity[0].Name, identity[1].Name)
	}
	keyIndexes = slices.DeleteFunc(slices.Clone(keyIndexes), func(i int) bool { return identity[i].Hidden })
	fields, selects := b.keyFields(to, keyIndexes)
	text := `: write "key": ` + keyText(to, fields)
	switch {
	case selects == nil:
	case b.query.Select == nil:
		text += `, with ` + advice.Select(b.defaultFields(), selects)
	default:
		text += `, and add ` + strings.Join(selects, ", ") + ` to "select"`
	}
	if side := b.testedSide(missingIndex); side != "" {
		text += fmt.Sprintf(`; or, for the rows without a match, test %s == nil in "filter"`, side)
	}
	if b.readsTopOne() {
		text += `; or, for a key of the fields in "per", write them in "group_by" instead of "top", with aggregates like ` +
			`"newest": "max_by(id, created)"`
	}
	return text
}

// lookupOver returns the name of a lookup's value that has replaced the field of a hidden key column, or "".
func (b *binder) lookupOver(hidden relation.Column) string {
	field := strings.Trim(hidden.Name, "()")
	for _, stage := range b.query.Tree() {
		for _, n := range stage.Chain() {
			if l, is := n.Op.(relation.Lookup); is && strings.HasPrefix(field+".", l.As.Name+".") {
				return l.As.Name
			}
		}
	}
	return ""
}

// sqlKeyAdvice returns advice on how to make the sink key of a SQL query unique. keyIndexes lists the columns that the
// key must have, as indexes into b.query.Identity().
func (b *binder) sqlKeyAdvice(to *sink.Sink, keyIndexes []int) string {
	query, option := b.query.Subject(), `"key"`
	if query.IsSQL {
		option = "sink.key"
	}
	fields, selects := b.keyFields(to, keyIndexes)
	if selects != nil {
		return "SELECT the keys of its tables or all that it groups by, and name them in " + option + "; or GROUP BY the " +
			"key of the sink, with a scale if it is numeric, as in id::numeric(20,0), and as text if it is jsonb"
	}
	key := keyText(to, fields)
	if !query.IsSQL {
		return `write "key": ` + key
	}
	if text, err := strconv.Unquote(key); err == nil {
		key = text
	}
	return "write " + query.Spell(advice.Set(option, key))
}

// readsTopOne reports whether the query's input is a top-N stage that keeps one row per group.
func (b *binder) readsTopOne() bool {
	from := b.query.Sources[0].From
	if b.query.Join != nil || b.query.Window != nil || len(from) != 1 {
		return false
	}
	return from[0].Top != nil && from[0].Top.N == 1 && from[0].Top.Per != nil
}

var notInNames = regexp.MustCompile(`[^\pL\d]+`)

// keyFields proposes output fields that would make a unique sink key. It returns one field for each index in parts,
// which identifies a column of b.query.Identity(). It also returns the items that the user must add to "select" to
// create these fields.
func (b *binder) keyFields(to *sink.Sink, parts []int) (fields []spec.Field, selects []string) {
	identity, members := b.query.Identity(), b.query.Rows.Members
	for _, part := range parts {
		field := spec.Field{Text: identity[part].Name, Path: identity[part].Path}
		if !identity[part].IsField() {
			field.Expr = field.Text
		}
		at := slices.IndexFunc(members, func(name string) bool { return b.covers(fieldNamed(name), part) })
		if at >= 0 {
			field = fieldNamed(members[at])
		} else if !b.covers(field, part) || to.Columns && !isTopLevelField(field.Path) {
			field = spec.Field{}
		}
		fields = append(fields, field)
	}
	lacks := func(f spec.Field) bool { return f.Text == "" }
	// Adding a "select" to the spec replaces the default output fields, so the new "select" must list every key field.
	replaces := b.query.Select == nil && slices.ContainsFunc(fields, lacks)
	if replaces {
		members = b.defaultFields()
	}
	for i, part := range parts {
		if !lacks(fields[i]) && (!replaces || slices.Contains(members, fields[i].Text)) {
			continue
		}
		name := strings.Trim(notInNames.ReplaceAllString(identity[part].Name, "_"), "_")
		if name == "" || name == "key" {
			name = "row_key"
		}
		for slices.Contains(members, name) ||
			slices.ContainsFunc(fields[:i], func(f spec.Field) bool { return f.Text == name }) {
			name += "_id"
		}
		value := identity[part].Name
		if b.query.Window == nil && identity[part].IsField() {
			value = expr.FieldText(identity[part].Path)
		}
		fields[i], selects = fieldNamed(name), append(selects, fmt.Sprintf("%q: %q", name, value))
	}
	for _, key := range to.Keys { // these may name the window, which the identity lacks
		if b.query.Rows.Windowed && !b.query.Rows.OverTables() &&
			!slices.ContainsFunc(fields, func(f spec.Field) bool { return f.Text == key.Text }) {
			fields = append(fields, key)
		}
	}
	return fields, selects
}

// defaultFields returns the output fields of a query without "select", or nil if they are unknown.
func (b *binder) defaultFields() []string {
	if members := b.query.Rows.Members; members != nil {
		return members
	}
	return rowformat.ColumnNames(b.query.Rows.RowType())
}

func fieldNamed(name string) spec.Field {
	return spec.Field{Text: name, Path: codecs.MemberPath(name)}
}

// keyText returns the JSON value of a sink's "key" option that consists of the given fields. The key of a topic sink
// without a key schema cannot be a JSON list, so several fields are then written as one array expression.
func keyText(to *sink.Sink, fields []spec.Field) string {
	var texts, paths []string
	for _, f := range fields {
		texts, paths = append(texts, strconv.Quote(f.Text)), append(paths, expr.FieldText(f.Path))
	}
	switch {
	case len(fields) == 1:
		return texts[0]
	case to.WritesRecords() && to.KeyFormat.Name == "":
		return strconv.Quote("[" + strings.Join(paths, ", ") + "]")
	}
	return "[" + strings.Join(texts, ", ") + "]"
}

// testedSide detects a filter that looks like an anti-join. It finds the join side that supplies the key column
// b.query.Identity()[part]. If the query's filter requires a field of that side to be null, testedSide returns the
// side's name, and otherwise "". Such a filter is probably meant to select unmatched rows, but a matched row can have a
// null field too.
func (b *binder) testedSide(part int) string {
	if b.query.Join == nil || b.query.Rows.Grouped || b.query.FiltersLeft() {
		return ""
	}
	if side, tested := b.query.Rows.Nulls().HasFieldBeside(b.query.Identity()[part].ID); tested {
		return b.query.Sides()[side]
	}
	return ""
}
