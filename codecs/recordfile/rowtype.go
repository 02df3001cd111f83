package recordfile

import (
	"fmt"
	"io"
	"slices"

	"leat/codecs"
	"leat/codecs/parquetfile"
)

// RowType returns the type of the rows of Parquet files, which are JSON, and nil for other files. For several files it
// needs Options.Types.
func (r *Reader) RowType() *codecs.Type {
	switch file := r.records.(type) {
	case *fileSet:
		return file.rowType
	case *parquetRecords:
		return withValues(file.file.Type(), r.completion.values)
	}
	return nil
}

func withValues(row *codecs.Type, values []folderValue) *codecs.Type {
	for _, v := range values {
		row.Fields = append(row.Fields, v.TypeField)
	}
	return row
}

// readTypes sets rowType if all files are Parquet. It reads their footers, and the column _rest of those of a sink.
func (s *fileSet) readTypes() error {
	var all *codecs.Type
	for _, f := range s.left {
		row, err := s.typeOf(f)
		if err != nil {
			return fmt.Errorf("%s: %w", f.Name, err)
		}
		if row == nil {
			return nil
		}
		all = either(all, row)
	}
	s.rowType = all
	return nil
}

// typeOf returns the type of the complete rows of a file, nil if it is not Parquet.
func (s *fileSet) typeOf(f *placedFile) (*codecs.Type, error) {
	in, err := f.Open()
	if err != nil {
		return nil, err
	}
	defer in.Close()
	at, ok := in.(io.ReaderAt)
	if !ok {
		return nil, nil
	}
	magic := make([]byte, len(parquetfile.Magic))
	if _, err := at.ReadAt(magic, 0); err != nil && err != io.EOF {
		return nil, err
	}
	if string(magic) != parquetfile.Magic {
		return nil, nil
	}
	file, err := parquetfile.NewReader(at, f.Size)
	if err != nil {
		return nil, err
	}
	values, _ := s.types.valuesOf(f, file, &s.options)
	row := withValues(file.Type(), values)
	if !f.ofSink() {
		return row, nil
	}
	row.Fields = slices.DeleteFunc(row.Fields, func(f codecs.TypeField) bool { return f.Name == parquetfile.Rest })
	misfits, err := file.RestMembers()
	for _, name := range misfits {
		if at := position(row.Fields, name); at >= 0 {
			row.Fields[at].Type = codecs.UnknownType()
		} else {
			row.Fields = append(row.Fields, codecs.TypeField{Name: name, Type: codecs.UnknownType()})
		}
	}
	return row, err
}

func position(fields []codecs.TypeField, name string) int {
	return slices.IndexFunc(fields, func(f codecs.TypeField) bool { return f.Name == name })
}

// either is like Type.Or, but objects get the members of both types. a may be nil.
func either(a, b *codecs.Type) *codecs.Type {
	if a == nil {
		return b
	}
	both := a.Or(b)
	if a.Items != nil && b.Items != nil {
		both.Items = either(a.Items, b.Items)
	}
	if a.Values != nil && b.Values != nil {
		both.Values = either(a.Values, b.Values)
	}
	if a.Fields == nil || b.Fields == nil {
		return both
	}
	missing := codecs.Kinds(codecs.Missing)
	both.Fields = make([]codecs.TypeField, 0, len(a.Fields))
	for _, f := range a.Fields {
		if at := position(b.Fields, f.Name); at >= 0 {
			f.Type = either(f.Type, b.Fields[at].Type)
		} else {
			f.Type = f.Type.With(missing)
		}
		both.Fields = append(both.Fields, f)
	}
	for _, f := range b.Fields {
		if position(a.Fields, f.Name) < 0 {
			both.Fields = append(both.Fields, codecs.TypeField{Name: f.Name, Type: f.Type.With(missing)})
		}
	}
	return both
}
