package rows

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io"

	"leat/codecs/formats"
	"leat/codecs/recordfile"
)

// Maximum size of a batch. A batch is appended atomically. Its bounds depend on the text alone, so the same file is
// always divided into the same batches.
const (
	batchLines = 1000
	batchBytes = 4 << 20
)

// Batch is a run of records, one per line, each with its LF.
type Batch struct {
	Line  int // first line in the file, from 1, or number of the first record in an Avro container file
	Lines int
	File  string // of that line, if there are several
	Bytes []byte // valid until the next call of Next
	size  int    // of the lines, without conversion
}

// Batches divides the records of a file into batches. It is not safe for concurrent use.
type Batches struct {
	file      *recordfile.Reader
	converter *recordfile.Converter // nil: records are sent unchanged
	base64    bool
	held      []byte // line that did not fit in the last batch
	buf       []byte
}

// NewBatches divides a file that has been opened with recordfile.Options.For(to), and encodes its rows. If to is nil,
// records are sent unchanged. binary is true if the batches are base64.
func NewBatches(file *recordfile.Reader, to *formats.Codec, h recordfile.Hints) (b *Batches, binary bool, err error) {
	if err := h.Check(file); err != nil {
		return nil, false, err
	}
	b = &Batches{file: file, base64: !to.IsPlain() || to == nil && file.Schema() != ""}
	if to != nil {
		if b.converter, err = recordfile.NewConverter(file, to); err != nil {
			return nil, false, err
		}
	}
	return b, b.base64, nil
}

// Next returns the next batch, false at the end.
func (b *Batches) Next() (Batch, bool, error) {
	out := Batch{Bytes: b.buf[:0]}
	for {
		record, err := b.read()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return Batch{}, false, err
		}
		full, err := b.add(&out, record)
		if err != nil {
			return Batch{}, false, err
		}
		if full {
			break
		}
	}
	b.buf = out.Bytes
	return out, out.Lines > 0, nil
}

// read returns the record that the last batch had no room for, or else the next one of the file.
func (b *Batches) read() (record []byte, err error) {
	if record = b.held; record != nil {
		b.held = nil
		return record, nil
	}
	return b.file.Next()
}

// add adds a record to a batch, and reports whether the batch is full. If the record has no room, it is held for the
// next batch.
func (b *Batches) add(out *Batch, record []byte) (full bool, err error) {
	isContainer := b.file.Schema() != ""
	if out.size += len(record) + 1; out.size > batchBytes && out.Lines > 0 && !isContainer {
		b.held = record
		return true, nil
	}
	if out.Lines++; out.Lines == 1 {
		out.Line, out.File = b.file.Line(), b.file.File()
	}
	if out.Bytes, err = b.append(out.Bytes, record); err != nil {
		what := "line"
		if isContainer {
			what = "record"
		}
		if name := b.file.File(); name != "" {
			what = name + ": " + what
		}
		return false, fmt.Errorf("%s %d: %w", what, b.file.Line(), err)
	}
	return out.Lines == batchLines || isContainer && len(out.Bytes) >= batchBytes, nil
}

// Notes returns warnings about ambiguous input. It must not be called while Prompt reads the file.
func (b *Batches) Notes() []string { return b.file.Notes() }

// append appends a record as a line for produce-ndjson.
func (b *Batches) append(dst, record []byte) ([]byte, error) {
	if b.converter != nil {
		var err error
		if record, err = b.converter.Convert(record); err != nil {
			return nil, err
		}
	}
	if !b.base64 {
		return append(append(dst, record...), '\n'), nil
	}
	if len(record) == 0 {
		return append(dst, "=\n"...), nil
	}
	return append(base64.StdEncoding.AppendEncode(dst, record), '\n'), nil
}
