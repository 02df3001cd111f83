package sample

import (
	"fmt"
	"strings"

	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/spec"
	"leat/queries/sql/linerecord"
	"leat/queries/sql/scalar"
)

// noticeHeader warns if a source reads CSV, and one of the first or last records has the names of its columns. A topic
// has no place for a header, so the query cannot tell that record from a row.
func (s *Source) noticeHeader(r Reader) spec.Warnings {
	format, ok := s.Format.(*linerecord.Format)
	if !ok || format.Name != linerecord.CSV {
		return nil
	}
	values := r.Last(s.Topic)
	for _, record := range r.Outer(s.Topic) {
		values = append(values, record.Value)
	}
	var paths []codecs.Path
	for _, name := range format.Columns {
		paths = append(paths, codecs.MemberPath(name))
	}
	var cells codecs.Columns
	format.Decoder(paths).Decode(values, &cells)
	for row := range values {
		var named []int // the columns whose cell is their name
		for k, name := range format.Columns {
			if v := cells.Cols[k].Value(row); v.Kind == codecs.String && strings.EqualFold(strings.TrimSpace(v.Str), name) {
				named = append(named, k)
			}
		}
		if 2*len(named) > len(format.Columns) {
			return spec.Warnings{fmt.Sprintf("a record of topic %q looks like the header of a CSV file, and is read as a row: %s",
				s.Topic, s.skipHeader(format.Columns[named[0]], cells.Cols[named[0]].Value(row).Str))}
		}
	}
	return nil
}

// skipHeader says how to leave out the records that have a text in a column.
func (s *Source) skipHeader(column, text string) string {
	if s.Table == nil {
		filter := fmt.Sprintf("coalesce(string(%s), '') != %q", expr.FieldText(codecs.MemberPath(column)), text)
		return fmt.Sprintf(`"filter": %q leaves it out`, filter)
	}
	return fmt.Sprintf("WHERE %s IS DISTINCT FROM '%s' leaves it out if the column is text, and otherwise the table "+
		"needs bad_records = 'skip'", scalar.QuoteName(column), strings.ReplaceAll(text, "'", "''"))
}
