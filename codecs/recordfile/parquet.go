package recordfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"leat/codecs/parquetfile"
)

// seekable is an input that may be a regular file, as *os.File is.
type seekable interface {
	io.ReaderAt
	Stat() (fs.FileInfo, error)
}

// parquetRecords reads the rows of a Parquet file as JSON.
type parquetRecords struct {
	file parquetfile.Reader
	copy *os.File // of an input that is not a regular file, until it has been read
}

// openParquet opens the file that content has. Parquet is read from its end, so a pipe is copied to a temporary file.
// in is the same file if it is not compressed, and otherwise nil.
func openParquet(in, content io.Reader, maxCopy int64) (_ *Reader, err error) {
	p := &parquetRecords{}
	var at io.ReaderAt
	var size int64
	if file, ok := in.(seekable); ok {
		if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
			at, size = file, info.Size()
		}
	}
	if at == nil {
		if p.copy, err = os.CreateTemp("", "leat-*.parquet"); err == nil {
			at = p.copy
			_ = os.Remove(p.copy.Name()) // so that it disappears even if the process is killed
			size, err = io.Copy(p.copy, io.LimitReader(content, maxCopy+1))
		}
		if size > maxCopy {
			return nil, errors.Join(fmt.Errorf("it decompresses to more than %d bytes", maxCopy), p.close())
		}
		if err != nil {
			return nil, errors.Join(fmt.Errorf("copy the Parquet file to a temporary one: %w", err), p.close())
		}
	}
	if p.file, err = parquetfile.NewReader(at, size); err != nil {
		return nil, errors.Join(err, p.close())
	}
	return &Reader{records: p}, nil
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
