package rows

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"

	"leat/codecs"
	"leat/codecs/parquetfile"
	"leat/internal/usertext"
)

// ParquetFile is a Writer for a Parquet file. It keeps the rows in a temporary file until their types are known.
type ParquetFile struct {
	rows    *spool
	out     *os.File
	schema  parquetfile.Schema
	misfits parquetfile.Misfits
	from    *FramedReader // see NewParquetFileOf; it may be nil
}

// NewParquetFile returns a ParquetFile. row has what is known about the rows, and may be nil.
func NewParquetFile(out *os.File, row *codecs.Type) (p *ParquetFile, err error) {
	p = &ParquetFile{out: out}
	if row != nil {
		p.schema.Declare(row)
	}
	p.rows, err = newSpool(out)
	return p, err
}

// NewParquetFileOf returns a ParquetFile for the rows that a reader has just returned. It keeps their microseconds.
func NewParquetFileOf(out *os.File, reader Reader) (*ParquetFile, error) {
	p, err := NewParquetFile(out, reader.RowType())
	if reader.RowType().Contains((*codecs.Type).IsFineTime) {
		p.from, _ = reader.(*FramedReader)
	}
	return p, err
}

// ResolveDetails converts a row that may have details (see codecs.AppendDetailed) to one for Add.
func (p *ParquetFile) ResolveDetails(row []byte) []byte {
	if bytes.IndexByte(row, '\n') < 0 {
		return row
	}
	return p.schema.ResolveDetails(nil, row, nil)
}

// Add implements Writer.
func (p *ParquetFile) Add(row []byte) (string, error) {
	if p.from != nil {
		row = p.ResolveDetails(p.from.rows.DetailedRow(p.from.last))
	}
	if err := parquetfile.CheckRow(row); err != nil {
		return err.Error(), nil
	}
	p.schema.Learn(row)
	return p.rows.lineSink.Add(row)
}

// Close implements Writer. The file has the column parquetfile.Rest only if a row needs it.
func (p *ParquetFile) Close() (err error) {
	p.schema.Complete()
	if err = p.write(false); errors.Is(err, parquetfile.ErrMisfit) {
		_, err = p.out.Seek(0, io.SeekStart)
		if err = errors.Join(err, p.out.Truncate(0)); err == nil {
			err = p.write(true)
		}
	}
	return errors.Join(err, p.rows.file.Close())
}

func (p *ParquetFile) write(rest bool) error {
	w := parquetfile.NewWriter(p.out, &p.schema, parquetfile.Options{Rest: rest})
	if err := p.rows.replay(w); err != nil {
		return err
	}
	err := w.Close()
	p.misfits = w.Misfits
	return err
}

// Warnings returns what has to be said about the file once it is closed.
func (p *ParquetFile) Warnings() []string {
	if p.misfits.Rows == 0 {
		return nil
	}
	return []string{fmt.Sprintf("in %s of the rows a value does not fit its column and is in the column %q, the last "+
		"for the field %s", usertext.Thousands(p.misfits.Rows), parquetfile.Rest, p.misfits.Member)}
}
