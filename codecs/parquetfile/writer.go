package parquetfile

import (
	"errors"
	"io"
	"runtime"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress"
)

const (
	// A row group ends at one of these limits. Its rows are in memory until it is written.
	groupRows, groupBytes = 128 << 10, 16 << 20
	maxGroups             = 4 // that are in memory, and encoded at the same time
	// dictionaryBytes is the size above which the rest of a column of a row group is written without a dictionary.
	dictionaryBytes = 128 << 10
	// The library has an open page for each column. They get smaller if together they would exceed openPagesBytes.
	pageBytes, openPagesBytes = 64 << 10, 8 << 20
)

// Options describe the columns of a file beyond its Schema.
type Options struct {
	// Rest adds the column Rest. Without it, a row that needs it gives ErrMisfit.
	Rest bool
	// Without names columns that the file does not have, because their values are stored elsewhere. If a row has such a
	// member nevertheless, it goes to Rest.
	Without []string
	// Compression is "snappy", "zstd", "gzip" or "none"; "" = "snappy".
	Compression string
	// Misfit, if not nil, is called by Append and Close with each row that has a value in Rest, and with that value.
	// Both are valid during the call.
	Misfit func(row, rest []byte)
}

var compressions = map[string]compress.Codec{
	"": &parquet.Snappy, "snappy": &parquet.Snappy, "zstd": &parquet.Zstd, "gzip": &parquet.Gzip,
	"none": &parquet.Uncompressed,
}

// ErrMisfit is the error for a row that needs the column Rest, in a file without it. The file cannot be continued.
var ErrMisfit = errors.New("a value does not fit its column")

// Misfits counts the rows that have a value in Rest.
type Misfits struct {
	Rows   int64  `json:"rows"`
	Member string `json:"member"` // the last one that did not fit
}

// Writer writes rows to a Parquet file. A value that does not fit its column is null there, and the whole member of the
// row is in the column Rest. Row groups are encoded on several processors, so an error or a misfit may be reported as
// late as by Close. Not safe for concurrent use.
type Writer struct {
	Misfits Misfits // since the Writer was created

	schema  *Schema
	options Options
	file    *parquet.GenericWriter[any]
	current *rowGroup   // gets the next row
	started []*rowGroup // in the order of the file
	idle    []*rowGroup
}

// NewWriter returns a Writer. The schema must not change while it is in use.
func NewWriter(out io.Writer, s *Schema, o Options) *Writer {
	w := &Writer{schema: s, options: o}
	w.current = &rowGroup{}
	columns, unordered := w.current.lay(s, o)
	options := []parquet.WriterOption{
		parquet.NewSchema("row", columns), parquet.Compression(compressions[o.Compression]), parquet.DataPageVersion(1),
		parquet.DataPageStatistics(false), parquet.DictionaryMaxBytes(dictionaryBytes),
		parquet.PageBufferSize(min(pageBytes, openPagesBytes/len(w.current.leaves))),
	}
	for _, path := range unordered {
		options = append(options, parquet.SkipPageBounds(path...))
	}
	w.file = parquet.NewGenericWriter[any](out, options...)
	w.current.pages = w.file.BeginRowGroup()
	return w
}

// Reset begins another file with the same columns, after Close has succeeded.
func (w *Writer) Reset(out io.Writer) { w.file.Reset(out) }

// Append adds a row, which is a JSON object.
func (w *Writer) Append(row []byte) error {
	if full := w.current.add(row); !full {
		return nil
	}
	w.current.start()
	w.started = append(w.started, w.current)
	if err := w.finish(min(maxGroups-1, runtime.GOMAXPROCS(0))); err != nil {
		return err
	}
	if last := len(w.idle) - 1; last >= 0 {
		w.current, w.idle = w.idle[last], w.idle[:last]
		return nil
	}
	w.current = &rowGroup{pages: w.file.BeginRowGroup()}
	w.current.lay(w.schema, w.options)
	return nil
}

// finish writes the oldest row groups, until only so many are left. After an error it waits for all of them.
func (w *Writer) finish(left int) (err error) {
	for ; len(w.started) > left || err != nil && len(w.started) > 0; w.started = w.started[1:] {
		g := w.started[0]
		g.running.Wait()
		if err == nil {
			err, w.idle = w.commit(g), append(w.idle, g)
		}
	}
	return err
}

func (w *Writer) commit(g *rowGroup) error {
	if g.err != nil {
		return g.err
	}
	if g.misfits.Rows > 0 {
		w.Misfits = Misfits{Rows: w.Misfits.Rows + g.misfits.Rows, Member: g.misfits.Member}
	}
	if w.options.Misfit != nil {
		for _, r := range g.rests {
			w.options.Misfit(r.row, r.rest)
		}
	}
	g.text, g.ends, g.misfits, g.rests = g.text[:0], g.ends[:0], Misfits{}, nil
	_, err := g.pages.Commit()
	return err
}

// Close writes the end of the file. It does not close the io.Writer.
func (w *Writer) Close() error {
	w.current.err = w.current.encode()
	err := w.finish(0)
	if err == nil && len(w.current.ends) > 0 {
		err = w.commit(w.current)
	}
	if err != nil {
		return err
	}
	return w.file.Close()
}
