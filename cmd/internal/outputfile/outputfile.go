// Package outputfile writes the file that the flag --to names, on disk or on S3. The file appears under that name only
// when it is complete.
package outputfile

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"leat/cmd/internal/cli"
	"leat/cmd/internal/output"
	"leat/cmd/internal/rows"
	"leat/codecs"
	"leat/codecs/avrocodec/container"
	"leat/codecs/formats"
	"leat/internal/objectstore"
	"leat/queries/plan"
)

// File is a file of rows. It has a temporary name until it is complete.
type File struct {
	name    string // the destination: a local path or an s3:// URL
	options func(address string) objectstore.Options
	store   *objectstore.Store // nil if the destination is a local path
	object  string             // the object's key in the S3 store
	file    *os.File           // the temporary file to which rows are written
	out     rows.Writer

	Written   int  // number of rows written so far
	KeepTypes bool // keep times, UUIDs and enums in the schema of an Avro file
}

// New returns a file that has not been created yet. name is a path or s3://…. The caller has to defer Discard.
func New(s *cli.Session, name string) *File { return &File{name: name, options: s.StoreOptions} }

// Create creates the temporary file, whose rows are encoded by the writer that newWriter returns.
func (f *File) Create(newWriter func(*os.File) (rows.Writer, error)) (err error) {
	if err = f.openTemp(); err == nil {
		f.out, err = newWriter(f.file)
	}
	return err
}

// CloseWriter closes the row encoder. Call it when abandoning the file instead of calling Commit.
func (f *File) CloseWriter() error { return f.out.Close() }

func (f *File) openTemp() (err error) {
	if objectstore.IsURL(f.name) {
		if f.store, f.object, err = objectstore.Beside(f.name, f.options(f.name)); err != nil {
			return cli.Usagef("%v", err)
		}
		f.file, err = os.CreateTemp("", ".leat-")
		return err
	}
	name := filepath.Join(filepath.Dir(f.name), ".leat-"+rand.Text())
	f.file, err = os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666) // the umask restricts these permissions
	return err
}

// Add appends a row, or returns the reason why the file's format cannot store it.
func (f *File) Add(row []byte) (reason string, err error) {
	if reason, err = f.out.Add(row); reason == "" && err == nil {
		f.Written++
	}
	return reason, err
}

// Commit completes the file, and renames it to its final name or uploads it.
func (f *File) Commit(ctx context.Context) error {
	if err := errors.Join(f.out.Close(), f.file.Close()); err != nil {
		return fmt.Errorf("write %s: %w", f.name, err)
	}
	if f.store == nil {
		return os.Rename(f.file.Name(), f.name)
	}
	complete, err := os.Open(f.file.Name())
	if err != nil {
		return err
	}
	defer func() { _ = complete.Close() }()
	info, err := complete.Stat()
	if err != nil {
		return err
	}
	return f.store.Put(ctx, f.object, func(to io.Writer) error {
		objectstore.Expect(to, info.Size())
		_, err := io.Copy(to, complete)
		return err
	})
}

// KeepPartial reports whether the caller should Commit the incomplete file although the command has failed with err.
// That is the case if the user interrupted the command, and the file is local and has rows. To avoid overwriting an
// existing file, KeepPartial may change the final name, for example from rows.csv to rows.partial.csv.
func (f *File) KeepPartial(err error) bool {
	if !errors.Is(err, context.Canceled) || f.Written == 0 || f.store != nil {
		return false
	}
	extension := filepath.Ext(f.name)
	stem := strings.TrimSuffix(f.name, extension) + ".partial"
	for n := 1; ; n++ {
		if _, err := os.Lstat(f.name); err != nil {
			return true
		}
		f.name = stem + extension
		if n > 1 {
			f.name = stem + strconv.Itoa(n) + extension
		}
	}
}

// Interrupted returns the error that tells the user that the command was interrupted, and which partial file it has
// left.
func (f *File) Interrupted() error {
	return fmt.Errorf("%w: %s has the %s so far", context.Canceled, f.name, output.Plural(f.Written, "row"))
}

// Discard removes the temporary file, unless Commit has renamed it.
func (f *File) Discard() {
	if f.file != nil {
		_ = f.file.Close()
		_ = os.Remove(f.file.Name()) // has no effect if the file has been renamed
	}
}

// CreateForPlan creates the temporary file for a query's results, and takes their schema from the query plan.
func (f *File) CreateForPlan(plan *plan.Plan) (err error) {
	if err := f.openTemp(); err != nil {
		return err
	}
	switch kind := rows.FileKind(f.name); kind {
	case rows.FileNDJSON:
		f.out = rows.NewLines(f.file)
		return nil
	case rows.FileParquet:
		f.out, err = rows.NewParquetFile(f.file, plan.Row)
		return err
	case rows.FileCSV, rows.FileTSV:
		f.out, err = rows.NewFile(f.file, kind, plan.Name, container.Null)
		return err
	}
	newFile := formats.NewRowFile
	if f.KeepTypes {
		newFile = formats.NewTypedRowFile
	}
	rows, err := newFile(f.file, plan.Name, plan.Row, container.Deflate, rows.SyncMarker())
	f.out = planWriter{rows}
	if member, ok := errors.AsType[*codecs.MemberError](err); ok {
		return &cli.Error{Exit: cli.ExitFailure, Code: "invalid_schema", Text: fmt.Sprintf(
			"the rows cannot be written to %s: %v; convert the value in \"select\", as with string(x), int(x) or float(x)",
			f.name, member)}
	}
	return err
}

// createUntyped creates the temporary file for rows without a fixed schema, such as the results of an edited query.
// rowType is their expected type, and may be nil. recordName names the record type in the file's schema.
func (f *File) createUntyped(recordName string, rowType *codecs.Type) (err error) {
	if err := f.openTemp(); err != nil {
		return err
	}
	switch kind := rows.FileKind(f.name); kind {
	case rows.FileNDJSON:
		f.out = rows.NewLines(f.file)
	case rows.FileParquet:
		f.out, err = rows.NewParquetFile(f.file, rowType)
	default:
		f.out, err = rows.NewFile(f.file, kind, recordName, container.Deflate)
	}
	return err
}

// Warnings returns the warnings about a committed file.
func (f *File) Warnings() []string {
	if p, ok := f.out.(*rows.ParquetFile); ok {
		return p.Warnings()
	}
	return nil
}

// put adds a row. It returns an error if the file cannot store the row.
func (f *File) put(row []byte) error {
	reason, err := f.Add(row)
	if reason != "" {
		err = errors.New(reason)
	}
	if err != nil {
		return fmt.Errorf("row %d, written to %s: %w", f.Written, f.name, err)
	}
	return nil
}

// TakesDetails reports whether the file's format can store information that plain JSON rows lose, such as the
// microseconds of a time. If so, the caller can enable engine.Output.Details.
func (f *File) TakesDetails() bool {
	kind := rows.FileKind(f.name)
	return kind == rows.FileAvro || kind == rows.FileParquet
}

// PutDetailed appends a row that may carry the extra information of engine.Output.Details. It fails if the file cannot
// store the row.
func (f *File) PutDetailed(row []byte) error {
	if p, ok := f.out.(*rows.ParquetFile); ok {
		row = p.ResolveDetails(row)
	}
	return f.put(row)
}

// planWriter adapts formats.RowFile to the interface rows.Writer.
type planWriter struct{ *formats.RowFile }

func (p planWriter) Add(row []byte) (string, error) { return "", p.Append(row) }

// ErrExtension returns the usage error for a --to whose extension is not that of a known format.
func ErrExtension() error {
	return cli.Usagef("the name of the file of --to ends with .parquet, .avro, .ndjson, .csv or .tsv")
}

// Write creates the named file, fills it, and returns the number of rows written. The callback produce supplies the
// rows by calling put for each. recordName names the record type in the file's schema. rowType may be nil.
func Write(ctx context.Context, s *cli.Session, name, recordName string, rowType *codecs.Type,
	produce func(put func(row []byte) error) error) (written int, _ error) {
	file := New(s, name)
	defer file.Discard()
	if err := file.createUntyped(recordName, rowType); err != nil {
		return 0, err
	}
	ended := produce(file.put)
	if ended != nil && !file.KeepPartial(ended) {
		return 0, ended
	}
	if err := file.Commit(ctx); err != nil {
		return 0, err
	}
	s.Warn(file.Warnings()...)
	if ended != nil {
		return 0, file.Interrupted()
	}
	return file.Written, nil
}

// SplitLines returns a writer that calls put for each complete line, without its line break.
func SplitLines(put func(line []byte) error) io.Writer { return &lineSplitter{put: put} }

type lineSplitter struct {
	put  func(line []byte) error
	line []byte
}

func (l *lineSplitter) Write(text []byte) (int, error) {
	for part := range bytes.Lines(text) {
		part, complete := bytes.CutSuffix(part, []byte{'\n'})
		l.line = append(l.line, part...)
		if complete {
			if err := l.put(l.line); err != nil {
				return 0, err
			}
			l.line = l.line[:0]
		}
	}
	return len(text), nil
}
