package records

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"strconv"
	"strings"

	"leat/api/httperror"
	"leat/api/transport"
	"leat/codecs"
	"leat/codecs/formats"
	"leat/codecs/recordfile"
	"leat/internal/fault"
	"leat/log"
)

const (
	// TextPerRecord is how many times the size of a record its text in a file may have, for white space.
	TextPerRecord = 4
	// smallFile is the size up to which File.ReaderBytes includes the records of a file.
	smallFile = 4 << 20
	// maxSkipped limits the lines to skip, with which every row is compared.
	maxSkipped = 100
)

// File is a file in the body of a request. The extension of its name tells whether it is a table.
type File struct {
	Name     string
	Bytes    []byte
	Hints    recordfile.Hints
	Declared recordfile.Declared // may be nil
	// LineTables is recordfile.Options.LineTables.
	LineTables func() []recordfile.LineTable
	// CreateTemp is recordfile.Options.CreateTemp. It and its files fail with faults of the kind DiskFull or Internal.
	CreateTemp func() (recordfile.TempFile, error)
	// IsAvro is set by Common.File for an Avro container file.
	IsAvro bool
}

// ReaderBytes estimates the memory that Common.File takes before it reserves any.
func (f *File) ReaderBytes() int64 {
	const (
		expansion   = 2        // of a table to JSON
		compression = 16       // of a compressed file
		decoder     = 16 << 20 // windows and pages
	)
	size := expansion * int64(len(f.Bytes))
	if recordfile.IsCompressed(f.Bytes) {
		return min(compression*size, smallFile+decoder)
	}
	return min(size, smallFile)
}

// Turns limits how many compressed files are read at the same time; the others wait. However small such a file is, its
// reader may need some tens of megabytes. The channel has one element for each that is being read.
type Turns chan struct{}

// NewTurns returns the Turns for a node.
func NewTurns() Turns {
	const files = 4
	return make(Turns, files)
}

// FileOf returns the file that a request has in its body, by the parameter "file" or in a form. Rows that are to be
// encoded are a file too, unless they are in envelopes. ok is false if the body is not a file.
func FileOf(req *transport.Request, body []byte) (f File, ok bool, err error) {
	f.Bytes = body
	if f.Name, ok = fileName(req); !ok {
		return f, false, nil
	}
	for name, list := range map[string]*[]string{"text": &f.Hints.Text, "null": &f.Hints.Null} {
		if value, given := req.Params.Get(name); given {
			for element := range strings.SplitSeq(value, ",") {
				*list = append(*list, strings.TrimSpace(element))
			}
		}
	}
	separator, _ := req.Params.Get("separator")
	if f.Hints.Separator, ok = recordfile.ParseSeparator(separator); !ok {
		return f, true, httperror.InvalidParameter("separator", "has to be %s", recordfile.SeparatorChoices)
	}
	line, err := req.Params.Integer("header_line", 1, math.MaxInt32, 0)
	if err != nil {
		return f, true, err
	}
	f.Hints.HeaderLine = int(line)
	skipped, _ := req.Params.Get("skip_line")
	for text := range strings.FieldsSeq(strings.ReplaceAll(skipped, ",", " ")) {
		line, err := strconv.Atoi(text)
		if err != nil || len(f.Hints.SkipLines) == maxSkipped {
			return f, true, httperror.InvalidParameter("skip_line",
				"has to be at most %d numbers of lines, like 2,15", maxSkipped)
		}
		f.Hints.SkipLines = append(f.Hints.SkipLines, line)
	}
	sign, err := req.Params.Choice("decimal", "", ".", ",")
	f.Hints.Decimal, _ = recordfile.ParseDecimal(sign)
	f.Hints.Parameters = true
	return f, true, err
}

// fileName returns the name of the file in the body, which may be "". ok is as in FileOf.
func fileName(req *transport.Request) (name string, ok bool) {
	if name, ok = req.Params.Get("file"); ok {
		return name, true
	}
	name, ok = req.Uploaded()
	if _, hasSubject := req.Params.Get("subject"); hasSubject {
		if bytes.HasPrefix(req.Header("Content-Type"), []byte("text/csv")) {
			name = "body.csv"
		}
		inEnvelopes, _ := req.Params.Flag("envelope") // the handler has checked it
		return name, !inEnvelopes
	}
	// With either of these the lines of the body are records, whatever its type.
	_, encoded := req.Params.Get("encoding")
	_, inEnvelopes := req.Params.Get("envelope")
	return name, ok && !encoded && !inEnvelopes
}

// File adds the records of a file to an empty block. The records may take limit bytes, with the key and headers
// that each of them repeats. notes are sentences about what is ambiguous in a table. File ends with ctx.
//
// A file may decompress to much more than it has itself, so memory is reserved as the records grow. File must not wait
// for it while it holds a turn. If the node has none to spare, the rest of the records are therefore only counted. File
// then waits for the memory of all, and reads the file again. It also begins again after waiting for a row's index.
func (c *Common) File(
	ctx context.Context, block *log.Block, file *File, limit int, turns Turns, memory Memory,
) (notes []string, err error) {
	kept := growingBlock{block: block, memory: memory}
	notes, err = c.eachOfFile(ctx, file, limit, turns, kept.add)
	for errors.Is(err, errNoIndex) {
		kept.drop()
		kept = growingBlock{block: block, memory: memory}
		if err = c.indexed().awaitIndex(); err == nil {
			notes, err = c.eachOfFile(ctx, file, limit, turns, kept.add)
		}
	}
	if err != nil {
		kept.drop()
		return nil, err
	}
	if !kept.dropped {
		return notes, nil
	}
	if err := memory.Reserve(int64(kept.size)); err != nil {
		return nil, err
	}
	*block = log.Block{Bytes: make([]byte, 0, kept.size)}
	return c.eachOfFile(ctx, file, limit, turns, block.Append)
}

// eachOfFile calls add with each record of a file. The record is valid during the call.
func (c *Common) eachOfFile(
	ctx context.Context, file *File, limit int, turns Turns, add func(record *log.Block),
) (notes []string, err error) {
	if recordfile.IsCompressed(file.Bytes) {
		select {
		case turns <- struct{}{}:
			defer func() { <-turns }()
		case <-ctx.Done():
			return nil, errEnded()
		}
	}
	var codec *formats.Codec
	if c.Encoding != nil {
		codec = c.Encoding.Codec
	}
	in, err := recordfile.Open(&stoppable{ctx, file.Bytes, recordfile.IsCompressed(file.Bytes)},
		recordfile.Options{
			Name: file.Name, Hints: file.Hints, Declared: file.Declared, LineTables: file.LineTables,
			MaxRecord: TextPerRecord * c.Limit,
			MaxCopy:   max(TextPerRecord*int64(limit), int64(len(file.Bytes))),
			Content:   file.Bytes, CreateTemp: file.CreateTemp,
		}.For(codec))
	if err == nil {
		err = file.Hints.Check(in)
	}
	if err != nil {
		return nil, c.unreadable(ctx, in, err)
	}
	file.IsAvro = in.Schema() != ""
	convert, err := c.converter(in)
	if err != nil {
		return nil, c.unreadable(ctx, in, err)
	}
	store := c.lines
	if c.Encoding != nil {
		store = func(block *log.Block, line int, value []byte) error {
			return c.Put(block, line, c.Headers, c.Key, value)
		}
	}
	indexed := c.indexed()
	var one log.Block
	for size := 0; ; {
		record, err := in.Next()
		switch {
		case errors.Is(err, io.EOF) && ctx.Err() == nil:
			return in.Notes(), nil
		case err != nil || ctx.Err() != nil:
			return nil, c.unreadable(ctx, in, err)
		}
		if indexed != nil && !file.IsAvro && !indexed.tryIndex(record) {
			return nil, errNoIndex
		}
		if record, err = convert(record); err != nil {
			return nil, err
		}
		if size += len(record) + 1 + len(c.Key) + len(c.Headers); size > limit {
			return nil, fault.New(fault.TooLarge, "batch_too_large",
				"The file has more than %d bytes of records: send it in several parts", limit).
				With("limit_bytes", limit)
		}
		one.Reset()
		if err := store(&one, in.Line(), record); err != nil {
			return nil, err
		}
		add(&one)
	}
}

// indexed returns the Encoding that indexes the rows of a file, nil if there is none.
func (c *Common) indexed() *Encoding {
	if c.Rules != nil && c.Rules.schema != nil && (c.Encoding == nil || c.Encoding.Codec.RowType() == nil) {
		return c.Rules.schema
	}
	return c.Encoding
}

// converter returns the function that makes a value of each record of a file. Without an Encoding, it only converts
// Avro to JSON.
func (c *Common) converter(in *recordfile.Reader) (func(read []byte) ([]byte, error), error) {
	e := c.Encoding
	if e == nil && in.Schema() == "" {
		return func(read []byte) ([]byte, error) { return read, nil }, nil
	}
	if e == nil {
		e = &Encoding{Subject: codecs.FormatJSON, Codec: formats.JSONCodec()}
	}
	unit := "Record"
	if in.HasLines() {
		unit = "Line"
	}
	converter, err := recordfile.NewConverter(in, e.Codec)
	return func(read []byte) ([]byte, error) {
		value, err := converter.Convert(read)
		if err == nil && in.HasLines() {
			err = e.check(read)
		}
		if err == nil {
			return value, nil
		}
		misfit := e.misfit(unit, in.Line(), err)
		if in.HasLines() && in.Line() == 1 && e.takesObjects() && !bytes.ContainsAny(read, "{[") {
			misfit.Message += "; if this is the header of a CSV file, add the parameter file=a.csv"
		}
		return nil, misfit
	}, err
}

// stoppable reads bytes until its context ends. The reader of a file may skip any amount of it in one call, such as
// empty rows, so it is not enough to check the context between records.
type stoppable struct {
	ctx        context.Context
	rest       []byte
	compressed bool
}

// Read implements io.Reader. It returns compressed bytes in small pieces, because each may decompress to megabytes.
func (s *stoppable) Read(b []byte) (int, error) {
	const piece = 1 << 10
	if err := s.ctx.Err(); err != nil {
		return 0, err
	}
	if len(s.rest) == 0 {
		return 0, io.EOF
	}
	if s.compressed {
		b = b[:min(len(b), piece)]
	}
	n := copy(b, s.rest)
	s.rest = s.rest[n:]
	return n, nil
}

func errEnded() error {
	return fault.New(fault.Unavailable, "shutting_down", "The request was canceled while its file was being read")
}

func (c *Common) unreadable(ctx context.Context, in *recordfile.Reader, err error) error {
	if ctx.Err() != nil {
		return errEnded()
	}
	if in != nil && errors.Is(err, recordfile.ErrTooLong) {
		return c.TooLarge().With("line", in.Line())
	}
	if f, ok := errors.AsType[*fault.Error](err); ok && (f.Kind == fault.DiskFull || f.Kind == fault.Internal) {
		return f // the temporary file has failed, not the upload
	}
	return fault.New(fault.Invalid, "unreadable_file", "The file cannot be read: %v", err)
}
