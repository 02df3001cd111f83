package rows

import (
	"bufio"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"leat/codecs"
	"leat/codecs/avrocodec/container"
	"leat/codecs/formats"
	"leat/codecs/recordfile"
)

// Writer writes rows to a file.
type Writer interface {
	// Add writes a row. reason is why the file cannot represent it, "" if it can.
	Add(row []byte) (reason string, err error)
	// Close writes all rows that were added. It does not close the file.
	Close() error
}

// lineSink writes rows as lines of JSON.
type lineSink struct{ out *bufio.Writer }

// NewLines returns a Writer for lines of JSON.
func NewLines(out io.Writer) Writer { return newLineSink(out) }

func newLineSink(out io.Writer) *lineSink { return &lineSink{bufio.NewWriterSize(out, 64<<10)} }

func (l *lineSink) Add(row []byte) (string, error) {
	_, err := l.out.Write(row)
	return "", errors.Join(err, l.out.WriteByte('\n'))
}

func (l *lineSink) Close() error { return l.out.Flush() }

// avroSink writes rows to an Avro container file whose schema is known from the start.
type avroSink struct {
	schema *formats.Codec
	out    *container.Writer
	rows   *FramedReader // reader of the rows, nil for another one
	record []byte
}

// NewAvroFile returns a Writer for an Avro container file with the given schema. rows is the reader of the rows if it
// is a FramedReader, otherwise nil.
func NewAvroFile(out io.Writer, schema *formats.Codec, codec container.Codec, rows *FramedReader) (Writer, error) {
	a := &avroSink{schema: schema, rows: rows}
	var err error
	a.out, err = container.NewWriter(out, schema.Text(), codec, SyncMarker())
	return a, err
}

// SyncMarker returns a new random marker for the blocks of a container file.
func SyncMarker() (sync [16]byte) {
	_, _ = rand.Read(sync[:]) // never fails
	return sync
}

func (a *avroSink) Add(row []byte) (string, error) {
	// A record with the same schema is copied without conversion, because a row has its times only in milliseconds.
	if a.rows != nil {
		if value, text := a.rows.rows.AvroValue(a.rows.last); text == a.schema.Text() {
			return "", a.out.Append(value)
		}
	}
	var err error
	if a.record, err = a.schema.AppendRecord(a.record[:0], row); err != nil {
		return err.Error(), nil
	}
	return "", a.out.Append(a.record)
}

func (a *avroSink) Close() error { return a.out.Close() }

// spool keeps rows in a temporary file until their members are known, because the schema of a container file and the
// columns of a table come first in the file.
type spool struct {
	*lineSink
	file  *os.File
	shape formats.Shape
	write func(*formats.Shape) (rowWriterTo, error) // starts the output file; a nil result means that it stays empty
}

// newSpool returns a spool in the folder of a file.
func newSpool(beside *os.File) (*spool, error) {
	file, err := os.CreateTemp(filepath.Dir(beside.Name()), ".leat-*")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(file.Name()); err != nil { // unlink now, so the file disappears even if the process is killed
		return nil, errors.Join(err, file.Close())
	}
	return &spool{lineSink: newLineSink(file), file: file}, nil
}

// rowWriterTo is a file that rows of a known shape are appended to.
type rowWriterTo interface {
	Append(row []byte) error
}

// NewFile returns a Writer for rows whose members are not known in advance. kind is the type of the file, such as
// FileCSV. name is the record name in an Avro schema.
func NewFile(out *os.File, kind, name string, codec container.Codec) (Writer, error) {
	s, err := newSpool(out)
	if err != nil {
		return nil, err
	}
	s.write = func(shape *formats.Shape) (rowWriterTo, error) {
		switch {
		case kind != FileAvro && len(shape.Names()) == 0:
			return nil, nil // a table without columns is an empty file
		case kind == FileCSV:
			return recordfile.NewTableWriter(out, shape.Names(), ',')
		case kind == FileTSV:
			return recordfile.NewTableWriter(out, shape.Names(), '\t')
		}
		rows, err := shape.NewRowFile(out, name, codec, SyncMarker())
		if member, ok := errors.AsType[*codecs.MemberError](err); ok {
			return nil, fmt.Errorf("no Avro schema can be made for the rows: %w; name one with --schema, or write .ndjson",
				member)
		}
		return rows, err
	}
	return s, nil
}

func (s *spool) Add(row []byte) (string, error) {
	if err := s.shape.Add(row); err != nil {
		return err.Error(), nil
	}
	return s.lineSink.Add(row)
}

func (s *spool) Close() (err error) {
	defer func() { err = errors.Join(err, s.file.Close()) }()
	out, err := s.write(&s.shape)
	if out == nil || err != nil {
		return err
	}
	if err := s.replay(out); err != nil {
		return err
	}
	if closer, ok := out.(io.Closer); ok {
		return closer.Close()
	}
	return nil
}

// replay appends all rows to a file.
func (s *spool) replay(out rowWriterTo) error {
	if err := s.lineSink.Close(); err != nil {
		return err
	}
	if _, err := s.file.Seek(0, io.SeekStart); err != nil {
		return err
	}
	rows, err := recordfile.Open(s.file, recordfile.Options{Lines: true})
	for err == nil {
		var row []byte
		if row, err = rows.Next(); err == nil {
			err = out.Append(row)
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// The types of output files, which are also their extensions.
const (
	FileAvro    = ".avro"
	FileNDJSON  = ".ndjson"
	FileParquet = ".parquet"
	FileCSV     = ".csv"
	FileTSV     = ".tsv"
)

// FileKind returns the type of a file from its name, "" if the extension is unknown.
func FileKind(name string) string {
	switch kind := strings.ToLower(filepath.Ext(name)); kind {
	case FileAvro, FileParquet, FileNDJSON, FileCSV, FileTSV:
		return kind
	case ".jsonl", ".json":
		return FileNDJSON
	}
	return ""
}
