package spec

import (
	"slices"
	"strings"

	"leat/codecs"
	"leat/queries/expr"
)

// StageRows describes the rows of a stage as its readers get them. If Query.Changes is set, they are a table. Otherwise
// they are a stream.
type StageRows struct {
	// Partitioned means that the rows are a stream that no step has held back or combined. They still belong to their
	// partitions, and the reader decides whether they are late.
	Partitioned bool
	// OneRow means that there is at most one row, or in a stream one for each window.
	OneRow bool
	// Key tells apart the rows of a table, or the final rows of groups. Its fields have the names that a reader uses, and
	// are in the order of Query.Identity. Rows of windows have window_start after these.
	Key []Field
	// FalseKeys are the members that release 0.4 takes for parts of Key, although they have other values.
	FalseKeys []string

	nullableKey bool // all fields of Key may be null in a row, or it has none
	paths       int  // the most ways on which a record reaches the stage through unions

	changeStream *Source // the rows are still the changes in this topic, see Source.changeStream; nil if they are not
}

const (
	// maxPaths bounds StageRows.paths, which doubles with each union of a stage with itself.
	maxPaths = 256
	// maxKeyFields bounds StageRows.Key, which may double with each join of a stage with itself.
	maxKeyFields = 256
)

// describeRows sets StageRows. waits says that a step holds rows back.
func (q *Query) describeRows(waits bool) {
	if len(q.Sources) == 0 {
		return
	}
	for i := range q.Sources {
		q.paths = max(q.paths, q.Sources[i].paths())
	}
	first := &q.Sources[0]
	q.Partitioned = !q.Changes && q.Window == nil && q.Join == nil && !waits && first.Partitioned()
	switch {
	case q.Window != nil:
		identity := slices.Clone(q.GroupBy)
		if !q.Running() {
			identity = append(identity, memberField("window_start"))
		}
		for _, f := range identity {
			if f.Expr != "" {
				f = memberField(f.Text)
			}
			q.Key = append(q.Key, q.outside(f))
		}
		q.OneRow = q.OneRow || len(q.GroupBy) == 0 && (!q.Changes || q.Running())
		q.nullableKey = q.Running()
	case q.Tables():
		_, _, q.nullableKey = q.rowKey()
		for _, f := range q.RowKey() {
			q.Key = append(q.Key, q.outside(f))
		}
		q.OneRow = q.OneRow || len(q.Key) == 0
	}
	if q.Window == nil && q.Join == nil && first.oneRow() && len(first.Steps) == 0 {
		q.OneRow = true
	}
	q.describeFirstRows()
	q.describeChanges()
}

// outside returns the field of the output rows that has the value of a field of the rows before "select". If there is
// none, the result is a hidden member.
func (q *Query) outside(f Field) Field {
	if q.Select == nil {
		steps := f.Path.Steps()
		replaced := len(steps) > 0 && q.Window == nil &&
			slices.ContainsFunc(q.Added, func(a Field) bool { return a.Text == steps[0].Member })
		taken := slices.ContainsFunc(q.Key, func(other Field) bool { return other.Hidden && other.Path.Equal(f.Path) })
		if !replaced && (f.Expr == "" || f.Expr == "key()" || q.Join != nil || q.Sources[0].From != nil) &&
			(!taken || q.mistakes(f.Text)) {
			return f
		}
	}
	spellings := []Field{f}
	if q.FiltersLeft() && q.Window == nil {
		spellings = append(spellings, f.of("left"))
	}
	for _, s := range q.Select {
		path, err := expr.ParsePath(s.Expr)
		is := func(f Field) bool { return s.Expr == f.Text || f.Expr == "" && err == nil && path.Equal(f.Path) }
		if slices.ContainsFunc(spellings, is) && (q.copies(s.Expr, f) || q.mistakes(s.Name)) {
			return memberField(s.Name)
		}
	}
	name := f.Text
	if !strings.HasPrefix(name, "(") {
		name = "(" + name + ")"
	}
	for slices.ContainsFunc(q.Select, func(s Select) bool { return s.Name == name }) ||
		slices.ContainsFunc(q.Key, func(other Field) bool { return other.Text == name }) {
		name = "(" + name + ")"
	}
	return hiddenField(name)
}

// mistakes notes a false key, and reports whether it is used.
func (q *Query) mistakes(member string) bool {
	q.FalseKeys = append(q.FalseKeys, member)
	return q.doc.keys04
}

// copies reports whether an expression of "select" that is spelled like a field of the key has its values.
func (q *Query) copies(text string, f Field) bool {
	var fields expr.Fields
	e, err := expr.Parse(text, &fields)
	if err != nil || q.Window != nil {
		return true
	}
	for _, path := range fields.Paths {
		steps := path.Steps()
		if len(steps) > 0 && slices.ContainsFunc(q.Added, func(a Field) bool { return a.Text == steps[0].Member }) {
			return false
		}
	}
	if f.Expr != "" {
		return true
	}
	path := e.Field()
	if steps := path.Steps(); q.FiltersLeft() && len(steps) > 0 && steps[0].Member == "left" {
		path = codecs.NewPath(steps[1:]...)
	}
	_, is := e.IsField()
	return is && path.Equal(f.Path)
}

func memberField(name string) Field {
	return Field{Text: name, Path: codecs.NewPath(codecs.Step{Member: name})}
}

func hiddenField(name string) Field {
	f := memberField(name)
	f.Hidden = true
	return f
}

// Partitioned reports whether the rows of a source are a stream that belongs to partitions, see StageRows.
func (s *Source) Partitioned() bool {
	return s.Table == nil && !slices.ContainsFunc(s.From, func(q *Query) bool { return !q.Partitioned })
}

func (s *Source) oneRow() bool {
	return len(s.From) == 1 && s.From[0].OneRow && !s.Newest && !s.Rolling
}

func (s *Source) paths() (sum int) {
	for _, from := range s.From {
		sum = min(sum+from.paths, maxPaths+1)
	}
	return max(1, sum)
}

// Merges reports whether the rows of a source wait for the watermark, so that they can be put in order.
func (s *Source) Merges() bool {
	partitioned := 0
	for _, from := range s.From {
		if from.Partitioned {
			partitioned++
		}
	}
	return s.Newest && partitioned > 0 || s.Table == nil && len(s.From) > 1 && partitioned < len(s.From)
}

func (p *parser) merges() bool { return len(p.spec.Sources) > 0 && p.spec.Sources[0].Merges() }
