// Package recordfile reads records from files in the usual formats: one record per line, JSON arrays, JSON objects over
// several lines, CSV, TSV, Parquet and Avro container files. They may be compressed with gzip or zstd. Text may
// have any encoding that package usertext supports. Its memory is limited by the longest record, not by the length of
// the file. It also reads the files of a folder as one.
// Records of a text that is still being written are returned once they are complete; only a table needs a sample of
// 8 MiB first, or a pause of its writer.
package recordfile

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"leat/codecs"
	"leat/codecs/avrocodec/container"
	"leat/codecs/parquetfile"
	"leat/internal/usertext"
)

// MaxRecordBytes is the maximum length of a record in a text file.
const MaxRecordBytes = 64 << 20

const readBytes = 256 << 10

// Options has what is known about a file before it is read.
type Options struct {
	// Name is the name of the file. The extensions .csv, .tsv and .tab, also followed by .gz or .zst, determine the
	// format.
	Name string
	// Path is the absolute name of the file, with slashes. Its folders may add columns, see File. It may be "".
	Path string
	// MaxRecord is the longest record of a text in bytes, by default and at most MaxRecordBytes. White space between
	// records counts too. Setting it also limits the memory for decompression.
	MaxRecord int
	// MaxCopy limits the temporary copy of a Parquet file that is compressed as a whole or comes through a pipe, in
	// bytes. 0 is no limit.
	MaxCopy int64
	// CreateTemp creates the file for that copy. nil means a file in the system's temporary directory.
	CreateTemp func() (TempFile, error)
	// Content has all bytes of the input if they are in memory. A Parquet file is then read in place.
	Content []byte
	// Rows is true if the records are rows. Then tables are also recognized by their content, and the elements of every
	// JSON array are records. Otherwise each line of text is a record, and so is a JSON array on one line, unless the
	// file contains nothing else.
	Rows bool
	// Lines is true if every line is a record, whatever it contains.
	Lines bool
	// Binary is true if the records are lines of any bytes, which are neither decoded nor validated.
	Binary bool
	// Pauses waits a moment, and reports whether no more input has come. Then a table is recognized by the rows that
	// are there, so that they do not have to wait for the rest of the sample. nil means that the whole sample is read
	// first.
	Pauses func() bool
	Hints  Hints // for tables
	// Texts names columns of tables and folders that are text. Unlike those of Hints.Text, they need not exist.
	Texts []string
	// Declared is called only for the columns of tables and folders. It may be nil.
	Declared Declared
	// LineTables returns the tables that will read the records, or nil unless all of them read lines. Then the rows of a
	// text become records in the format of a CSV table, or else its lines are records. It may be nil, and is not called
	// for a text that begins with an object, unless Lines is true.
	LineTables func() []LineTable
	// Prompt is true if the rows for a CSV table must not wait for a sample, because the input is a pipe.
	Prompt bool
	// Fits reports whether rows may get a member from a folder. nil means that they may get any.
	Fits func(member string) bool
	// MarkDeletions adds "__deleted": "true" to the deletions among the changes of a sink or an export, so that they
	// delete rows of a table, except in Avro. Table says that the records are read as a table.
	MarkDeletions, Table bool
	// Ambiguous is called with the error about a column that has numbers like 1.204. If it returns nil, they are read in
	// one of the possible ways. It may be nil.
	Ambiguous func(column string, err error) error
	// Types makes OpenAll read the types of all files first, for Reader.RowType.
	Types bool

	schema *codecs.Type // with which the rows are encoded; it may be nil
	ofSink bool         // the file is a table that a sink has written
}

func (o *Options) isText(column string) bool {
	return slices.Contains(o.Hints.Text, column) || slices.Contains(o.Texts, column) ||
		o.Declared != nil && o.Declared(column) == TextCells
}

// Reader reads the records of a file. Not safe for concurrent use.
type Reader struct {
	records records
	schema  string
	notes   []string    // about a text that is not read as a table, and about folders
	pauses  func() bool // see Pauses; nil if the input never does

	repairer *usertext.Repairer // nil unless this is a single text
	text     *lookahead         // likewise

	completion    *completion   // nil for several files, each of which has its own
	folderColumns []string      // that the rows get
	unadded       []folderValue // that they do not get, until the first row has been read
}

// records reads the records of one file format.
type records interface {
	// next returns the next record, which is valid until the following call. The error is io.EOF after the last record.
	next() ([]byte, error)
	// at returns the line in which the last record begins, or the number of the record. Both start at 1.
	at() int
}

// Open detects the format of a file, and returns a Reader for it.
func Open(in io.Reader, o Options) (*Reader, error) {
	r, err := open(in, o)
	if err != nil {
		return nil, err
	}
	f, types := place(File{Path: o.Path}), folderTypes{}
	types.learn(f)
	r.complete(f, types, &o, true)
	o.declare(r)
	return r, nil
}

func open(in io.Reader, o Options) (*Reader, error) {
	raw := bufio.NewReaderSize(in, readBytes)
	r, err := unpack(raw, &o)
	if err != nil {
		return nil, err
	}
	if usertext.StartsWith(r, container.Magic) {
		file, err := container.NewReader(r)
		if err != nil {
			return nil, err
		}
		return &Reader{records: newContainerRecords(file), schema: file.Text()}, nil
	}
	if o.Binary {
		return &Reader{records: &byteLines{in: newLookahead(r)}}, nil
	}
	if usertext.StartsWith(r, parquetfile.Magic) {
		if r != raw {
			in = nil
		}
		return openParquet(in, r, &o)
	}
	if format := usertext.IdentifyReader(r); format != "" {
		return nil, &usertext.BinaryError{Format: format}
	}
	decode := usertext.NewReader
	if !o.Lines && (separatorByName(o.Name) != 0 || o.Hints.Separator != 0) {
		decode = usertext.NewTableReader
	}
	repairer := usertext.NewRepairer(decode(r))
	text := newLookahead(repairer)
	file, err := openText(text, o, func() bool { return raw == r && r.Buffered() == 0 })
	if err != nil {
		return nil, err
	}
	file.repairer, file.text = repairer, text
	return file, nil
}

// openText detects the format of a text. drained reports whether text has all that the input has delivered so far.
func openText(text *lookahead, o Options, drained func() bool) (*Reader, error) {
	if o.MaxRecord > 0 {
		text.most = min(o.MaxRecord, MaxRecordBytes)
	}
	if c, at, _ := text.peekText(0); c == '<' && o.Rows && text.startsWith(at, "<?xml") {
		return nil, &usertext.BinaryError{Format: "an XML document: convert it to NDJSON or CSV"}
	}
	var pauses func() bool
	if wait := o.Pauses; wait != nil {
		o.Pauses = func() bool { return drained() && wait() }
		pauses = func() bool { return text.err == nil && len(bytes.TrimSpace(text.ahead())) == 0 && o.Pauses() }
	}
	if o.LineTables != nil && (o.Lines || !text.beginsWithObject()) {
		if tables := o.LineTables(); tables != nil {
			lines, err := openLines(text, tables, o)
			return &Reader{records: lines, pauses: pauses}, err
		}
	}
	if o.ofSink {
		table, err := openSinkTable(text)
		return &Reader{records: table}, err
	}
	if !o.Lines {
		table, err := openTable(text, o)
		if err != nil {
			return nil, err
		}
		if table != nil {
			table.ambiguous = o.Ambiguous
			return &Reader{records: table, pauses: pauses}, nil
		}
	}
	file := &Reader{records: &textRecords{in: text, options: o}, pauses: pauses}
	if c, _, _ := text.peekText(0); !o.Lines && c != '{' && c != '[' {
		file.notes = doubtLines(text, &o.Hints)
	}
	return file, nil
}

// Next returns the next record, which is valid until the following call. The error is io.EOF after the last record.
// Records of text files are never empty, and are UTF-8 without line ends unless Options.Binary is set. One that is a
// JSON string stands for its text.
func (r *Reader) Next() ([]byte, error) {
	record, err := r.records.next()
	if err != nil || r.completion == nil {
		return record, err
	}
	if r.unadded != nil {
		r.noteUnadded(record)
	}
	return r.completion.apply(record), nil
}

// Pauses reports whether all text has been read that has come so far, and Options.Pauses has waited for more in vain.
func (r *Reader) Pauses() bool { return r.pauses != nil && r.pauses() }

// Close closes the file that a Reader of OpenAll has open. It does nothing for a Reader of Open.
func (r *Reader) Close() {
	if s, ok := r.records.(*fileSet); ok {
		s.close()
	}
}

// File returns the name of the file that has the last record if there are several, and otherwise "".
func (r *Reader) File() string {
	if s, ok := r.records.(*fileSet); ok {
		return s.file.Name
	}
	return ""
}

// Schema returns the text of the Avro schema of an Avro container file, and "" for other files.
func (r *Reader) Schema() string { return r.schema }

// Line returns the line in which the last record begins, from 1. For Parquet and Avro container files, it returns
// the number of the record.
func (r *Reader) Line() int { return r.records.at() }

// HasLines reports whether Line counts the lines of a single text, and not records.
func (r *Reader) HasLines() bool { return r.repairer != nil }

// Notes returns a warning for each ambiguity in the input. It names the reading that is used, the other
// one, and the hint that selects it. Rows after the sample may add notes.
func (r *Reader) Notes() []string {
	var notes []string
	if r.repairer != nil && r.repairer.Note() != "" {
		notes = append(notes, r.repairer.Note())
	}
	notes = append(notes, r.formatNotes()...)
	if r.text != nil && r.text.joined > 0 {
		notes = append(notes, fmt.Sprintf("line %d contains a carriage return (CR), which is read as a part of the line; "+
			`if it ends a line, convert the file first: tr '\r' '\n'`, r.text.joined))
	}
	return notes
}

func (r *Reader) formatNotes() []string {
	switch file := r.records.(type) {
	case *table:
		return append(file.notes(), r.notes...)
	case *csvRecords:
		return append(file.allNotes(), r.notes...)
	case *parquetRecords:
		return slices.Concat(file.file.Notes(), r.notes)
	case *containerRecords:
		return slices.Concat(file.notes, r.notes)
	case *fileSet:
		return file.allNotes()
	}
	return r.notes
}

// IsText reports whether a column of a table is read as text. known is false if the file is not a table or does not
// have the column.
func (r *Reader) IsText(column string) (text, known bool) {
	c := r.column(column)
	return c != nil && c.reading.kind == asText, c != nil
}

// ReadAsText makes a column of a table text, if the table has it. It must be called before Next.
func (r *Reader) ReadAsText(column string) {
	if s, ok := r.records.(*fileSet); ok {
		s.options.Texts = append(slices.Clip(s.options.Texts), column)
	}
	if c := r.column(column); c != nil {
		c.text, c.reading = true, reading{kind: asText}
	}
}

// column returns a column of a table, nil if there is none with this name. Of several files, the current one counts.
func (r *Reader) column(name string) *column {
	if s, ok := r.records.(*fileSet); ok && s.current != nil {
		return s.current.column(name)
	}
	t, ok := r.records.(*table)
	if !ok {
		return nil
	}
	for i := range t.columns {
		if t.columns[i].name == name {
			return &t.columns[i]
		}
	}
	return nil
}

// separatorByName returns the separator of the cells in a file with this name, or 0 if the name does not identify a
// table.
func separatorByName(name string) rune {
	switch filepath.Ext(unpackedName(name)) {
	case ".csv":
		return ','
	case ".tsv", ".tab":
		return '\t'
	}
	return 0
}

var errTooLong = errors.New("it is over 67108864 bytes")
