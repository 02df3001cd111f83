package recordfile

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"

	"leat/codecs/parquetfile"
)

// seekable is an input that may be a regular file, as *os.File is.
type seekable interface {
	io.ReaderAt
	Stat() (fs.FileInfo, error)
}

// TempFile is a file without a name, whose space is freed when it is closed or the process ends.
type TempFile interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
}

func createSystemTemp() (TempFile, error) {
	file, err := os.CreateTemp("", "leat-*.parquet")
	if err != nil {
		return nil, err
	}
	_ = os.Remove(file.Name()) // if this fails, the file is only left behind
	return file, nil
}

// parquetRecords reads the rows of a Parquet file as JSON.
type parquetRecords struct {
	file parquetfile.Reader
	copy TempFile // of an input that cannot be read in place, until it has been read
}

// openParquet opens the file that content has. Parquet is read from its end, so a pipe is copied to a temporary file.
// in is the same file if it is not compressed, and otherwise nil.
func openParquet(in, content io.Reader, o *Options) (_ *Reader, err error) {
	p := &parquetRecords{}
	at, size := inPlace(in, o.Content)
	if at == nil {
		if size, err = p.makeCopy(content, o); err != nil {
			return nil, errors.Join(err, p.close())
		}
		at = p.copy
	}
	if p.file, err = parquetfile.NewReader(at, size); err != nil {
		return nil, errors.Join(err, p.close())
	}
	return &Reader{records: p}, nil
}

// inPlace returns random access to an input and its size, or nil. content is Options.Content.
func inPlace(in io.Reader, content []byte) (io.ReaderAt, int64) {
	if in != nil && content != nil {
		return bytes.NewReader(content), int64(len(content))
	}
	if file, ok := in.(seekable); ok {
		if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
			return file, info.Size()
		}
	}
	return nil, 0
}

// makeCopy sets p.copy to a temporary file with the content.
func (p *parquetRecords) makeCopy(content io.Reader, o *Options) (size int64, err error) {
	create, limit := o.CreateTemp, cmp.Or(o.MaxCopy, math.MaxInt64-1)
	if create == nil {
		create = createSystemTemp
	}
	if p.copy, err = create(); err == nil {
		size, err = io.Copy(io.NewOffsetWriter(p.copy, 0), io.LimitReader(content, limit+1))
	}
	switch {
	case size > limit:
		return 0, fmt.Errorf("it decompresses to more than %d bytes", limit)
	case err != nil:
		return 0, fmt.Errorf("copy the Parquet file to a temporary one: %w", err)
	}
	return size, nil
}

func (p *parquetRecords) close() (err error) {
	if p.copy != nil {
		err, p.copy = p.copy.Close(), nil
	}
	return err
}

// emptyRest ends the rows of a sink whose values all fit their columns. It was not part of them, and no schema has it.
const emptyRest = `,"` + parquetfile.Rest + `":null}`

func (p *parquetRecords) next() ([]byte, error) {
	row, err := p.file.Next()
	if err != nil {
		_ = p.close() // it was only read
	}
	if before, found := bytes.CutSuffix(row, []byte(emptyRest)); found {
		row = append(before, '}')
	}
	return row, err
}

func (p *parquetRecords) at() int { return p.file.Number() }
