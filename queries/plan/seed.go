package plan

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/log/bus"
	"leat/queries/plan/sample"
	"leat/queries/spec"
	"leat/queries/spec/lower"
)

// A table of a new version may start with the rows that its predecessor has stored, see engine/seed.go. Filters follow
// the table operator, so these are all rows of the topic. But they have only the columns that the predecessor reads.

// Seed says where a table finds its first rows in the state of the predecessor.
type Seed struct {
	Source int `json:"source"` // index in the sources of the new version
	From   int `json:"from"`   // index in those of the predecessor
	Number int `json:"number"` // of the table operator in the predecessor's state
	// Columns names the first cells of the stored rows, as statecompat.StatefulNode does.
	Columns []string `json:"columns"`
	// LooseNames means that the rows may have old aliases, which name a key by its decoded value alone.
	LooseNames bool `json:"loose_names,omitempty"`
}

// Seeds has at most one Seed for each source.
type Seeds []Seed

// Has reports whether a source of the new version is seeded.
func (all Seeds) Has(source int) bool {
	return slices.ContainsFunc(all, func(s Seed) bool { return s.Source == source })
}

// MissingBeginnings returns those results of Plan.MissingBeginnings that concern the seeded tables.
func (all Seeds) MissingBeginnings(p *Plan, topics bus.Topics) spec.Warnings {
	if len(all) == 0 {
		return nil
	}
	l := Names{Topics: topics, Records: topics}.linter(p)
	sources := l.Sources
	l.Sources = nil
	for _, s := range all {
		l.Sources = append(l.Sources, sources[s.Source])
	}
	return l.MissingRows()
}

// sourceStep returns the step that reads Sources[source].
func (p *Plan) sourceStep(source int) *sourceStep {
	s, number := p.stageOf(source)
	return s.sources[number]
}

// TableID returns the ID that the table operator of a source has in StatefulNodes, or "" if there is no such operator.
func (p *Plan) TableID(source int) string {
	s, number := p.stageOf(source)
	if from := s.sources[number]; from.table != nil {
		return s.statefulNode(from).ID
	}
	return ""
}

// WithRecordKeyColumn returns the columns of an old stored table that has a column for key(). If its key is a single
// field, that is the first attribute of the record, whether or not the query reads it.
func (p *Plan) WithRecordKeyColumn(source int, columns []string) []string {
	const name = "meta " + lower.RecordKey
	from := p.sourceStep(source)
	if key := from.table.key; from.topic.Debezium || len(key) != 1 || !key[0].IsField() {
		return columns
	}
	others := slices.DeleteFunc(slices.Clone(columns), func(c string) bool { return c == name })
	return slices.Insert(others, len(from.fields.Paths), name)
}

// CellsOf returns the index in Seed.Columns of each decoded column of the seeded table. The error is a clause about the
// stored rows.
func (p *Plan) CellsOf(s Seed) (cells []int, _ error) {
	from := p.sourceStep(s.Source)
	for column, name := range byPosition(from.layout, 0, from.decodedColumns()) {
		at := slices.Index(s.Columns, name)
		if at < 0 && name == "" {
			return nil, errors.New("do not have the whole records")
		} else if at < 0 {
			text, _ := p.Sources[s.Source].columnText(column)
			return nil, fmt.Errorf("lack the column %q", text)
		}
		cells = append(cells, at)
	}
	return cells, nil
}

// HaveSameTableKey reports whether two sources are tables with the same key.
func HaveSameTableKey(a, b *spec.Source) bool {
	isSame := func(x, y spec.Field) bool { return x.Expr == y.Expr && x.Path.Equal(y.Path) }
	return slices.EqualFunc(lower.DeclaredKey(a), lower.DeclaredKey(b), isSame)
}

// DecodesLike reports whether a table gives its columns the values that they have in the table from of the plan old.
// The versions of their schemas may differ, as those of the records do.
func (p *Plan) DecodesLike(source int, old *Plan, from int) bool {
	own := &p.Sources[source]
	return p.decoding(source, own.Paths) == old.decoding(from, own.Paths) && (!own.Details || old.Sources[from].Details)
}

// decoding describes how a table turns records into rows with the given fields.
func (p *Plan) decoding(source int, paths []codecs.Path) string {
	s, format := &p.Sources[source], codecs.FormatJSON
	if s.HasLines || s.Described != nil {
		format = s.FormatIDOf(paths)
	} else if s.Format != nil {
		format, _, _ = strings.Cut(s.Format.String(), ",")
	}
	if s.Options != nil {
		format += s.Options.String()
	}
	if s.ConvertsColumns() {
		format += s.SQLTable.Signature(paths)
	}
	in, number := p.stageOf(source)
	return fmt.Sprint(format, s.Message, s.Debezium, s.UnpacksAny, in.names.uniformMessages, in.records(number).Rewritten)
}

// ReadsConvertedValues reports whether the schema of a source with an envelope has a time or a document in a column
// that is read. Changes in JSON may have a schema or not, so the result is true once all of them have expired.
func (s *Source) ReadsConvertedValues(ctx context.Context, topics bus.Topics) bool {
	row, known := s.Sampled().RowType(ctx, sample.NewReader(ctx, topics, topics))
	if row == nil && s.Options != nil && s.Options.Pinned != nil {
		row, known = s.Options.Converted(s.Options.Pinned), true
	}
	isConverted := func(t *codecs.Type) bool { return t.Logical != codecs.NoLogical && t.Logical != codecs.LogicalUUID }
	return !known || row != nil && slices.ContainsFunc(row.Fields, func(f codecs.TypeField) bool {
		return debezium.Reads(s.Paths, codecs.MemberPath(f.Name)) && f.Type.Contains(isConverted)
	})
}
