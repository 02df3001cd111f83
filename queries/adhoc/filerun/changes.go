package filerun

import (
	"context"
	"slices"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/codecs/recordfile"
	"leat/internal/fault"
	"leat/queries/plan"
	"leat/queries/relation"
)

// Sinks and exports mark each change of a row with these members.
var operation, offset = codecs.MemberPath("_op"), codecs.MemberPath("_offset")

// hasMarks reports whether the records of a format, which may be nil, are changes by their type.
func hasMarks(f codecs.Format) bool {
	if f == nil {
		return false
	}
	row, err := f.TypeAt(codecs.Path{})
	return err == nil && !row.Anything() && row.Leads(operation) && row.Leads(offset)
}

// checkChanges returns an error if a spec counts, ranks or joins changes of rows, and nothing shows that it means them.
func (s fileTopics) checkChanges(ctx context.Context, q *plan.Query, p *plan.Plan) error {
	combines := func(n *relation.Node) bool {
		return relation.Is[relation.Aggregate](n) || relation.Is[relation.Join](n) || relation.Is[relation.TopN](n) ||
			relation.Is[relation.Over](n)
	}
	if q.SQL != nil || !p.HasNode(combines) {
		return nil
	}
	return within(ctx, func() error {
		for i, source := range q.Topics() {
			read := &p.Sources[i]
			if source.At.Member("table") == nil && !slices.ContainsFunc(read.Paths, operation.Equal) &&
				(hasMarks(read.Format) || recordfile.IsChange(s[source.Topic].in.peek())) {
				return fault.New(fault.Invalid, CodeInvalidInput, `the input of topic %q has a record for each change of a `+
					`row: for the present rows, write "table": {"key": FIELD} in its source; for the changes, "table": false`,
					source.Topic)
			}
		}
		return nil
	})
}

// avroChanges is the format of an Avro file of changes. It derives the member that recordfile.Options.MarkDeletions
// adds to rows in JSON.
type avroChanges struct{ codecs.Format }

var deleted = codecs.MemberPath(debezium.DeletedMember)

// TypeAt implements codecs.Format.
func (f avroChanges) TypeAt(path codecs.Path) (*codecs.Type, error) {
	if path.Equal(deleted) {
		return codecs.ScalarType(codecs.Kinds(codecs.String, codecs.Missing)), nil
	}
	return f.Format.TypeAt(path)
}

// Decoder implements codecs.Format.
func (f avroChanges) Decoder(paths []codecs.Path) codecs.FramedDecoder {
	at := slices.IndexFunc(paths, deleted.Equal)
	if at < 0 {
		return f.Format.Decoder(paths)
	}
	paths = slices.Clone(paths)
	paths[at] = operation
	return deletionDecoder{f.Format.Decoder(paths), at}
}

// deletionDecoder turns a column of operations into one of debezium.DeletedMember.
type deletionDecoder struct {
	codecs.FramedDecoder
	column int
}

// Decode implements codecs.Decoder.
func (d deletionDecoder) Decode(values [][]byte, into *codecs.Columns) []codecs.RowError {
	bad := d.FramedDecoder.Decode(values, into)
	cells := &into.Cols[d.column]
	for row := range values {
		var mark codecs.Value
		if cells.Value(row).Str == "delete" {
			mark = codecs.StringValue("true")
		}
		cells.Set(row, mark)
	}
	return bad
}
