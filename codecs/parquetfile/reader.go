package parquetfile

import (
	"errors"
	"fmt"
	"io"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress"

	"leat/codecs"
)

// Magic is the beginning and the end of a Parquet file.
const Magic = "PAR1"

// maxRowBytes limits the JSON text of a row.
const maxRowBytes = 64 << 20

// Reader reads the rows of a Parquet file as JSON objects. Times are text in ISO 8601, decimals have all their digits,
// bytes are in base64, and NaN and the infinities are the strings of codecs.FloatName. It keeps one page of each column
// in memory. Not safe for concurrent use.
//
// It is an interface because the compiler instantiates the library's generic types again in each package that can reach
// them through a field or a method.
type Reader interface {
	// Next returns the next row, which is valid until the following call. The error is io.EOF after the last row.
	Next() ([]byte, error)
	// Number returns the number of the last row, from 1.
	Number() int
	// Type returns the type of the rows.
	Type() *codecs.Type
	// Notes returns a sentence for each way in which the rows so far differ from the file.
	Notes() []string
	// Without returns the columns whose values are stored elsewhere. It is nil if the file does not say.
	Without() []Column
	// RestMembers returns the names of the members that rows have in the column Rest. It reads only that column, and must
	// be called before Next.
	RestMembers() (names []string, err error)
}

// reader implements Reader.
type reader struct {
	root    *field
	groups  []parquet.RowGroup // that have not been begun
	left    int64              // rows of the current group
	cursors []cursor           // by leaf
	row     []byte
	number  int      // of the last row, from 1
	err     error    // that has ended the reading
	notes   []string // on the schema
	without []Column
}

// cursor reads the values of a leaf in a row group.
type cursor struct {
	in     parquet.ColumnChunkValueReader // nil at the end
	buffer []parquet.Value
	ahead  []parquet.Value
}

var errShortColumn = errors.New("a column has too few values")

// damaged makes an error of a panic of the library, which trusts some of the numbers in a file.
func damaged(err *error) {
	if cause := recover(); cause != nil {
		*err = fmt.Errorf("the Parquet file is damaged: %v", cause)
	}
}

// NewReader opens a file.
func NewReader(in io.ReaderAt, size int64) (_ Reader, err error) {
	defer damaged(&err)
	if err := checkEnd(in, size); err != nil {
		return nil, err
	}
	file, err := parquet.OpenFile(in, size, parquet.SkipPageIndex(true), parquet.SkipBloomFilters(true),
		parquet.FileCompressionCodecs(emptyPages{&parquet.Snappy}, emptyPages{&parquet.Gzip}, emptyPages{&parquet.Zstd}))
	if err != nil {
		return nil, fmt.Errorf("the Parquet file is damaged or not supported: %v", err) // never io.EOF
	}
	tree := fieldTree{elements: file.Metadata().Schema}
	r := &reader{groups: file.RowGroups()}
	if r.root, err = tree.read(nil, 0); err != nil {
		return nil, fmt.Errorf("the schema of the Parquet file is damaged: %w", err)
	}
	r.cursors = make([]cursor, tree.leaves)
	if schema, found := file.Lookup(arrowSchemaKey); found {
		r.notes = durationNotes(schema)
	}
	if columns, found := file.Lookup(withoutKey); found {
		r.without = parseWithout(columns)
	}
	return r, nil
}

// emptyPages is a codec that accepts no bytes for no values, which Spark writes for a page of nulls.
type emptyPages struct{ compress.Codec }

func (c emptyPages) Decode(dst, src []byte) ([]byte, error) {
	if len(src) == 0 {
		return dst[:0], nil
	}
	return c.Codec.Decode(dst, src)
}

// checkEnd checks the last bytes of a file, which are the length of the footer and Magic.
func checkEnd(in io.ReaderAt, size int64) error {
	var end [8]byte
	if size >= int64(len(Magic)+len(end)) {
		if n, err := in.ReadAt(end[:], size-int64(len(end))); n < len(end) {
			return err
		}
	}
	if string(end[4:]) != Magic {
		return errors.New("the Parquet file is truncated, or still being written")
	}
	if length := int64(end[0]) | int64(end[1])<<8 | int64(end[2])<<16 | int64(end[3])<<24; length > size {
		return errors.New("the Parquet file is damaged: its footer is longer than the file")
	}
	return nil
}

// Type implements Reader.
func (r *reader) Type() *codecs.Type { return r.root.contentType() }

// Number implements Reader.
func (r *reader) Number() int { return r.number }

// Notes implements Reader.
func (r *reader) Notes() []string { return r.notes }

// Next implements Reader.
func (r *reader) Next() ([]byte, error) {
	if r.err == nil {
		if err := r.next(); err != nil {
			r.err = err
		}
	}
	if r.err != nil {
		return nil, r.err
	}
	return r.row, nil
}

func (r *reader) next() (err error) {
	defer damaged(&err)
	for r.left <= 0 {
		if len(r.groups) == 0 || len(r.cursors) == 0 {
			return io.EOF
		}
		for i, chunk := range r.groups[0].ColumnChunks() {
			c := &r.cursors[i]
			if c.in != nil {
				_ = c.in.Close() // it only returns memory
			}
			c.in, c.ahead = parquet.NewColumnChunkValueReader(chunk), nil
		}
		r.left, r.groups = r.groups[0].NumRows(), r.groups[1:]
	}
	r.left, r.number, r.row = r.left-1, r.number+1, r.row[:0]
	r.content(r.root)
	return nil
}

// fail ends the reading. Afterwards all values are null.
func (r *reader) fail(err error) {
	if r.err == nil {
		r.err = fmt.Errorf("the Parquet file is damaged or not supported, at row %d: %w", r.number, err)
	}
}

// peek returns the next value of a leaf. At the end it is a null with the levels 0, and found is false.
func (r *reader) peek(leaf int) (v parquet.Value, found bool) {
	c := &r.cursors[leaf]
	if len(c.ahead) == 0 && r.err == nil {
		if c.buffer == nil {
			c.buffer = make([]parquet.Value, 256)
		}
		n, err := c.in.ReadValues(c.buffer)
		c.ahead = c.buffer[:n]
		if err != nil && !errors.Is(err, io.EOF) {
			r.fail(err)
		}
	}
	if len(c.ahead) == 0 || r.err != nil {
		return v, false
	}
	return c.ahead[0], true
}

// take returns the next value of a leaf, which is valid until the following one is looked at.
func (r *reader) take(leaf int) parquet.Value {
	v, found := r.peek(leaf)
	if !found {
		r.fail(errShortColumn)
		return v
	}
	r.cursors[leaf].ahead = r.cursors[leaf].ahead[1:]
	return v
}

// absent reports whether a field is null or has no elements, and then skips it.
func (r *reader) absent(f *field) bool {
	if v, _ := r.peek(f.from); v.DefinitionLevel() >= f.defined {
		return false
	}
	for leaf := f.from; leaf < f.to; leaf++ {
		r.take(leaf)
	}
	return true
}

// value appends the value of a field.
func (r *reader) value(f *field) {
	switch {
	case f.isRepeated:
		r.repeat(f, "[]", r.content)
	case f.isOptional && r.absent(f):
		r.row = append(r.row, "null"...)
	default:
		r.content(f)
	}
}

// repeat appends each occurrence of a repeated field, between brackets.
func (r *reader) repeat(f *field, brackets string, each func(*field)) {
	r.row = append(r.row, brackets[0])
	for more := !r.absent(f); more; {
		each(f)
		v, _ := r.peek(f.from)
		if more = v.RepetitionLevel() >= f.repeated; more {
			r.row = append(r.row, ',')
		}
	}
	r.row = append(r.row, brackets[1])
}

// content appends one occurrence of a field that is not null.
func (r *reader) content(f *field) {
	switch f.shape {
	case asScalar:
		r.scalar(f, r.take(f.from))
	case asList:
		r.repeat(f.fields[0], "[]", r.content)
	case asWrapper:
		r.value(f.fields[0])
	case asMap:
		r.repeat(f.fields[0], "{}", r.entry)
	case asStruct:
		r.row = append(r.row, '{')
		for i, member := range f.fields {
			if i > 0 {
				r.row = append(r.row, ',')
			}
			r.row = append(r.row, member.opening...)
			r.value(member)
		}
		r.row = append(r.row, '}')
	}
	if len(r.row) > maxRowBytes && r.err == nil {
		r.err = fmt.Errorf("row %d is longer than %d bytes", r.number, maxRowBytes)
	}
}

// entry appends an entry of a map. A key that is not text becomes its JSON text.
func (r *reader) entry(f *field) {
	from := len(r.row)
	r.value(f.fields[0])
	if r.row[from] != '"' {
		r.row = codecs.AppendJSONString(r.row[:from], string(r.row[from:]))
	}
	r.row = append(r.row, ':')
	r.value(f.fields[1])
}
