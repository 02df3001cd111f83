package filerun

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"leat/codecs"
	"leat/codecs/recordfile"
	"leat/queries/plan"
	"leat/queries/spec"
)

// check returns an error if a hint is about a column that no input has.
func (s fileTopics) check(hints *recordfile.Hints) error {
	var files []*recordfile.Reader
	for _, f := range s {
		files = append(files, f.in.file)
	}
	return hints.Check(files...)
}

// ambiguities reports an ambiguous column of an input as an error only if the query reads that column. It keeps the
// errors that arise before the query has been planned.
type ambiguities struct {
	early map[string]error // by column
	reads func(column string) bool
}

// report is for recordfile.Options.Ambiguous.
func (a *ambiguities) report(column string, err error) error {
	switch {
	case a.reads == nil:
		a.early[column] = err
	case a.reads(column):
		return err
	}
	return nil
}

// checkColumns returns an error if a plan reads a column that has been found to be ambiguous.
func (s fileTopics) checkColumns(p *plan.Plan) error {
	for _, topic := range slices.Sorted(maps.Keys(s)) {
		a := &s[topic].ambiguous
		a.reads = func(column string) bool {
			leads := func(path codecs.Path) bool {
				return len(path.Steps()) == 0 || strings.EqualFold(path.Steps()[0].Member, column)
			}
			passesRecords := p.Row == nil || len(p.Row.Fields) == 0
			return slices.ContainsFunc(p.Sources, func(source plan.Source) bool {
				return source.Topic == topic && (passesRecords || slices.ContainsFunc(source.Paths, leads))
			})
		}
		for _, column := range slices.Sorted(maps.Keys(a.early)) {
			if a.reads(column) {
				return fmt.Errorf("read the input of topic %q: %w", topic, a.early[column])
			}
		}
	}
	return nil
}

// notes returns warnings about ambiguous input.
func (s fileTopics) notes() (list spec.Warnings) {
	for name, f := range s {
		for _, note := range f.in.file.Notes() {
			if len(s) > 1 {
				note = fmt.Sprintf("input of topic %q, %s", name, note)
			}
			list = append(list, note)
		}
	}
	slices.Sort(list)
	return list
}

// joinKey is one side of a pair in "on" of a join: a path in the records of an input.
type joinKey struct {
	fileTopic *fileTopic
	source    *spec.Source
	path      codecs.Path
}

// alignKeys makes columns of tables text where a join compares them with texts, so that 7 in a table is equal to "7" in
// other records.
func (s fileTopics) alignKeys(ctx context.Context, q *spec.Query, formats fileFormats) error {
	var pairs [][2]joinKey
	for _, stage := range q.AllStages() {
		for i, j := 0, stage.Join; j != nil; i, j = i+1, j.Next {
			for k := range j.On {
				right := s.key(&stage.Sources[i+1], j.On[k][1].Path)
				if left, ok := s.leftKey(stage, i, &j.On[k][0]); ok && j.On[k][1].Expr == "" && right.fileTopic != nil {
					pairs = append(pairs, [2]joinKey{left, right})
				}
			}
		}
	}
	for range pairs { // a column that has become text may be compared with others
		for _, pair := range pairs {
			for side := range pair {
				if column, ok := pair[side].column(); ok && pair[1-side].isText(ctx, formats) {
					pair[side].fileTopic.in.file.ReadAsText(column)
				}
			}
		}
	}
	return ctx.Err()
}

// leftKey returns the left side of a pair of join i. After the first join, its path begins with the name of a side.
func (s fileTopics) leftKey(q *spec.Query, i int, field *spec.Field) (key joinKey, ok bool) {
	path, source := field.Path, 0
	if i > 0 {
		switch steps := path.Steps(); {
		case len(steps) > 0 && steps[0].Member != "left" && q.FiltersLeft():
		case len(steps) < 2 || steps[0].IsIndex:
			return key, false
		default:
			source, path = slices.Index(q.VisibleSides(), steps[0].Member), codecs.NewPath(steps[1:]...)
		}
	}
	if field.Expr != "" || source < 0 || source > i {
		return key, false
	}
	key = s.key(&q.Sources[source], path)
	return key, key.fileTopic != nil
}

func (s fileTopics) key(source *spec.Source, path codecs.Path) joinKey {
	for len(source.From) == 1 { // a stage may pass the fields of a topic on unchanged
		from := source.From[0]
		if from.Select != nil || from.Wildcard != nil || from.Window != nil || from.HasPattern() ||
			len(from.Sources) != 1 {
			break
		}
		source = &from.Sources[0]
	}
	return joinKey{fileTopic: s[source.Topic], source: source, path: path}
}

// column returns the name of the column if the key is one of a table.
func (k *joinKey) column() (name string, ok bool) {
	steps := k.path.Steps()
	if len(steps) != 1 || steps[0].IsIndex {
		return "", false
	}
	_, ok = k.fileTopic.in.file.IsText(steps[0].Member)
	return steps[0].Member, ok
}

// isText reports whether the key is text: in a table or by the schema, otherwise in the first record.
func (k *joinKey) isText(ctx context.Context, formats fileFormats) bool {
	if name, ok := k.column(); ok {
		text, _ := k.fileTopic.in.file.IsText(name)
		return text
	}
	format, err := formats.Source(ctx, codecs.FormatSpec{
		Topic: k.source.Topic, Name: k.source.Format, Schema: k.source.Schema, Message: k.source.Message,
	})
	if err != nil {
		return false
	}
	if format != nil {
		t, err := format.TypeAt(k.path)
		return err == nil && t.Possible().Values() == codecs.Kinds(codecs.String)
	}
	var value any
	if json.Unmarshal(k.fileTopic.in.peek(), &value) != nil {
		return false
	}
	for _, step := range k.path.Steps() {
		switch inner := value.(type) {
		case map[string]any:
			value = inner[step.Member]
		case []any:
			if !step.IsIndex || step.Index < 0 || step.Index >= len(inner) {
				return false
			}
			value = inner[step.Index]
		default:
			return false
		}
	}
	_, text := value.(string)
	return text
}
