package recordfile

import (
	"bytes"
	"container/heap"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"leat/codecs"
)

// File is one of several files that are read as one.
type File struct {
	Name string // for messages
	Path string // absolute and with slashes; "" if nothing is to be learnt from it
	Size int64
	// Open may be called twice. Parquet is read without types unless the result is an io.ReaderAt.
	Open func() (io.ReadCloser, error)
}

// fileSet reads several files, with one of them open at a time.
//
// A sink spreads each batch of changes over the files of several folders. To return them in the order of their offsets,
// the files of one batch are held in memory, as they were when the sink wrote them.
type fileSet struct {
	options Options
	types   folderTypes
	left    []*placedFile // that have not been opened
	file    *placedFile   // the last that was opened, or that of the last row
	line    int
	current *Reader // of file; nil once it has ended
	closer  io.Closer
	held    changes
	schema  string
	rowType *codecs.Type
	tables  map[string]tableColumn // by name
	notes   []string
	changes bool // a row has been a change
	// manyRuns is the note on files of several runs. It does not apply if they are continued and have changes.
	manyRuns  string
	continued bool
}

// tableColumn says how a column was read in the first table that had values in it.
type tableColumn struct {
	text bool
	file string
}

// OpenAll returns a Reader for the records of one or more files, which may have different formats and columns. Rows
// get the columns of folders like city=York. The files of a sink are read in the order in which it wrote them, and
// their values in the column _rest are put back. The Reader has to be closed.
func OpenAll(files []File, o Options) (*Reader, error) {
	s := &fileSet{options: o, types: folderTypes{}, tables: map[string]tableColumn{}}
	for _, file := range files {
		f := place(file)
		s.types.learn(f)
		s.left = append(s.left, f)
	}
	if runs := sortFiles(s.left); runs > 1 {
		s.manyRuns = fmt.Sprintf("the files were written by %d runs of queries, so rows may be duplicated; to read only "+
			"the newest run, use the pattern 'FOLDER/**/%s-*'", runs, s.left[len(s.left)-1].run)
		s.continued = continues(s.left)
	}
	if o.Types && !o.Binary && !o.Lines {
		if err := s.readTypes(); err != nil {
			return nil, err
		}
	}
	if err := s.openNext(); err != nil {
		s.close()
		return nil, fmt.Errorf("%s: %w", s.file.Name, err)
	}
	r := &Reader{records: s, schema: s.schema}
	for name := range s.types {
		r.folderColumns = append(r.folderColumns, name)
	}
	return r, nil
}

func (s *fileSet) openNext() error {
	first := s.file == nil
	s.file, s.left = s.left[0], s.left[1:]
	in, err := s.file.Open()
	if err != nil {
		return err
	}
	o := s.options
	o.Name, o.ofSink = s.file.Name, s.file.format == "csv" && len(o.Hints.Text) == 0
	s.closer = in
	if s.current, err = open(in, o); err != nil {
		return err
	}
	s.current.complete(s.file, s.types, &o, false)
	o.declare(s.current)
	if first {
		s.schema = s.current.schema
	} else if s.current.schema != s.schema {
		return errors.New("if one file is Avro, all have to be Avro with the same schema: use a pattern that selects " +
			"only such files")
	}
	return nil
}

func (s *fileSet) close() {
	if s.closer != nil {
		_ = s.closer.Close() // it was only read
	}
	s.current, s.closer = nil, nil
}

func (s *fileSet) at() int { return s.line }

func (s *fileSet) next() (row []byte, err error) {
	for row == nil && err == nil {
		switch {
		case s.current != nil:
			row, err = s.read()
		case len(s.left) > 0 && (len(s.held) == 0 || s.mayPrecede(s.left[0], &s.held[0])):
			err = s.openNext()
		case len(s.held) > 0:
			c := heap.Pop(&s.held).(change)
			row, s.file, s.line = c.row, c.file, c.line
		default:
			return nil, io.EOF
		}
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.file.Name, err)
	}
	return row, nil
}

// mayPrecede reports whether a file may have changes that come before another one.
func (s *fileSet) mayPrecede(f *placedFile, c *change) bool {
	return f.run == c.file.run && f.first <= c.offset
}

// read returns the next record of the current file. It returns nil if the file has ended or the record is held.
func (s *fileSet) read() ([]byte, error) {
	row, err := s.current.Next()
	if errors.Is(err, io.EOF) {
		s.notes = s.allNotes()
		s.rememberColumns()
		s.close()
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	s.line = s.current.Line()
	if row == nil { // an empty record of Avro
		return []byte{}, nil
	}
	if !s.file.ofSink() {
		return row, nil
	}
	offset, isChange := offsetOfChange(row)
	s.changes = s.changes || isChange
	if !isChange || len(s.file.folders) == 0 {
		return row, nil
	}
	heap.Push(&s.held, change{offset: offset, row: bytes.Clone(row), file: s.file, line: s.line})
	return nil, nil
}

// rememberColumns notes the columns of the current table that are text in one file and not in another.
func (s *fileSet) rememberColumns() {
	t, ok := s.current.records.(*table)
	if !ok {
		return
	}
	for i := range t.columns {
		c := &t.columns[i]
		before, known := s.tables[c.name]
		switch now := (tableColumn{text: c.reading.kind == asText, file: s.file.Name}); {
		case c.reading.kind == asNothing:
		case !known:
			s.tables[c.name] = now
		case before.text != now.text && before.file != "":
			s.notes = append(s.notes, fmt.Sprintf("the column %q is text in only one of %s and %s; to read it as text in "+
				"all files, add %s", c.name, before.file, now.file, s.options.Hints.option("text", c.name)))
			s.tables[c.name] = tableColumn{} // one note is enough
		}
	}
}

// allNotes returns the notes so far. One that several files have is given for the first.
func (s *fileSet) allNotes() []string {
	notes := slices.Clone(s.notes)
	add := func(prefix, note string) {
		if len(notes) < 2*maxNotes && !slices.ContainsFunc(notes, func(n string) bool { return strings.HasSuffix(n, note) }) {
			notes = append(notes, prefix+note)
		}
	}
	if s.manyRuns != "" && (!s.continued || s.line > 0 && !s.changes) {
		add("", s.manyRuns)
	}
	if s.changes && !s.options.Table {
		add("", "the files contain changes of rows, one record per change; for the current rows, read the records with "+
			`"table": {"key": …} in the source of a query`)
	}
	if s.current != nil {
		for _, note := range s.current.Notes() {
			add(s.file.Name+": ", note)
		}
	}
	return notes
}
