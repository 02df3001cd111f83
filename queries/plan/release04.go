package plan

import (
	"fmt"
	"slices"

	"leat/queries/expr"
	"leat/queries/relation"
	"leat/queries/spec"
)

// Release 0.4 takes a member of "select" for a part of the key if its expression is spelled like that part. The member
// may have other values, for example after a lookup has replaced the field. Such a member is a false key. The state of
// a query depends on its keys, so a stored query keeps its false keys until it is rebuilt.

// KeyRule says whether a plan may have false keys. One that may also has the arithmetic of release 0.4, see
// expr.Scope.As04, so one flag of a stored query stands for both.
type KeyRule int

// The rules for keys.
const (
	// BestKeys is for new queries. It is ExactKeys, unless the spec is valid only with Keys04. For example, the key of its
	// sink may be a false key that happens to be unique.
	BestKeys  KeyRule = iota
	ExactKeys         // no false keys
	Keys04            // the keys of release 0.4
)

// mistakes04 are the differences between the keys of a stage and those that it has in release 0.4.
type mistakes04 struct {
	falseKeys     []string          // the members that 0.4 takes for parts of the key
	exactKey      []relation.Column // the key without them; nil unless the stage has them in its key
	readsFalseKey bool              // it stands for another query that has some
	lacksPresent  bool              // its full join needs relation.Join.Present
}

// nameKey04 finds the key that release 0.4 gives the output of "select", and uses it if the query has these keys.
func (l *lowering) nameKey04(q *Query) {
	in, project := q.selected(), q.projected.Op.(relation.Project)
	var key []relation.Column
	for _, part := range in.Key {
		switch at := slices.IndexFunc(q.Select, func(s spec.Select) bool { return q.spells04(s.Expr, part) }); {
		case at >= 0:
			if value := project.Outputs[at].Expr; value.Tree != nil && !value.Yields(part) {
				q.falseKeys = append(q.falseKeys, q.Select[at].Name)
			}
			part = project.Outputs[at].Column
		case q.Select != nil || !in.Reaches(part):
			part = project.Hide(part.Name, key)
		case relation.HasHidden(key, part):
			q.falseKeys = append(q.falseKeys, part.Name)
		}
		key = append(key, part)
	}
	if !l.keys04 {
		return
	}
	if q.falseKeys != nil {
		q.exactKey = q.projected.Key
	}
	q.projected.Key = key
}

// spells04 reports whether an expression of "select" is spelled like a column.
func (q *Query) spells04(text string, c relation.Column) bool {
	path, err := expr.ParsePath(text)
	is := func(c relation.Column) bool { return text == c.Name || c.IsField() && err == nil && path.Equal(c.Path) }
	return is(c) || q.FiltersLeft() && q.Window == nil && is(c.In("left"))
}

// operand04 returns the column of the key that one side of a pair in "on" is spelled like, or else the zero ID.
func operand04(rows *relation.Node, f spec.Field) (id relation.ColumnID) {
	for _, c := range rows.Key {
		if c.IsField() && f.Expr == "" && c.Path.Equal(f.Path) || !c.IsField() && f.Expr == c.Name {
			return c.ID
		}
	}
	return id
}

// mayHaveNullKey is relation.Properties.NullableKey for a writer, whose description release 0.4 may have stored.
func mayHaveNullKey(w *spec.Writer) bool { return w.NullableKey || w.Grouped && !w.Windowed }

// findLostRows04 sets lacksPresent. Release 0.4 assumes that the keys of other queries are never null.
func (l *lowering) findLostRows04(q *Query) {
	if !l.keys04 || !slices.ContainsFunc(q.Reads, func(w spec.Writer) bool { return mayHaveNullKey(&w) }) {
		return
	}
	exact := newLowering(ExactKeys)
	for _, stage := range q.stages {
		stage.lacksPresent = usesPresent(exact.stage(stage.Query)) > usesPresent(stage)
	}
}

// omitsPresent04 reports whether the join with a source has no relation.Join.Present although its keys may be null. A
// join with the single row of another query has none in release 0.4, and needs none unless it has a condition.
func (q *Query) omitsPresent04(source int, j *spec.Join) bool {
	readsQuery := func(s *spec.Source) bool { return len(s.From) == 1 && s.From[0].Writer() != nil && !s.Newest }
	return j.Unkeyed && j.Filter == nil && (readsQuery(&q.Sources[source]) || source == 1 && readsQuery(&q.Sources[0]))
}

// usesPresent returns the number of joins of a stage that add relation.Join.Present to the key.
func usesPresent(q *Query) (joins int) {
	for n := q.joined; len(n.Inputs) == 2; n = n.Inputs[0] {
		j, is := n.Op.(relation.Join)
		if is && j.Present != nil && len(n.Key) > 0 && n.Key[len(n.Key)-1].ID == j.Present.ID {
			joins++
		}
	}
	return joins
}

// exactWriters implements spec.Others for a reader that does not inherit the false keys of the queries that it reads.
type exactWriters struct{ spec.Others }

// Writer implements spec.Others.
func (e exactWriters) Writer(name, reader string) (*spec.Writer, error) {
	w, err := e.Others.Writer(name, reader)
	if w != nil && w.ExactKey != nil {
		w = new(*w)
		w.Key = w.ExactKey
	}
	return w, err
}

// KeyWarnings returns the warnings for a query that runs with Keys04.
func KeyWarnings(q *Query) (warnings spec.Warnings) {
	for _, stage := range q.stages {
		of := "the query"
		if stage.PartOf != "" {
			of = fmt.Sprintf("stage %q", stage.PartOf)
		}
		warn := func(format string, args ...any) {
			text := fmt.Sprintf(`as in release 0.4, %s may replace each other: "leat query edit %s --rebuild" corrects that`,
				fmt.Sprintf(format, args...), q.Name)
			if q.Sink.Member("key") != nil && !stage.lacksPresent {
				text += `; if the "key" of the sink relies on that member, first give the member another name than the key ` +
					`where it is added, pass the key on in "select", and use it in the sink`
			}
			warnings = append(warnings, text)
		}
		for _, member := range stage.falseKeys {
			warn("the readers of %s take %q for its key, although that member has other values than the key, so rows with "+
				"the same one", of, member)
		}
		if stage.readsFalseKey {
			warn("the query takes a member for the key of query %q, although it has other values than the key, so rows with "+
				"the same one", stage.Writer().Name)
		}
		if stage.lacksPresent {
			warn("in the full join of %s, a left and a right row whose keys are null", of)
		}
	}
	return slices.Compact(warnings)
}

// acceptedBy04 reports whether release 0.4 takes the key of a sink for a part of the identity of whole records, because
// it has the same path. If so, the query gets a warning that a step has replaced the field.
func (b *binder) acceptedBy04(keys []spec.Field, part relation.Column) bool {
	same := func(key spec.Field) bool { return key.Expr == "" && part.IsField() && key.Path.Equal(part.Path) }
	if b.spec.Window != nil || b.bound.selects != nil || !slices.ContainsFunc(keys, same) {
		return false
	}
	b.noticeOnce(fmt.Sprintf(`a lookup replaces the key %q, so several rows may have the same key in the sink, and replace `+
		`or delete each other there: give the value another name in "as", and run "leat query edit %s --rebuild"`,
		part.Name, b.spec.Name))
	return true
}
