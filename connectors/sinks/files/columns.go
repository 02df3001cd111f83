package files

import (
	"context"
	"maps"
	"slices"

	"leat/codecs"
	"leat/codecs/parquetfile"
	"leat/internal/fault"
	"leat/log"
	"leat/queries/output"
)

// With their default settings, DuckDB, pandas and Polars take the columns of a folder from its first file. So the first
// file of a run should have all columns with their final types. These come from the first of the following that knows
// them: "columns" in the spec, the plan, the run that this one continues, and the values of the first batch together
// with a sample. What turns out differently later is recorded for a warning, see warnings.go.

// filesColumns is the part of progress that describes the columns.
type filesColumns struct {
	Columns parquetfile.Schema  `json:"columns"`
	Misfits parquetfile.Misfits `json:"misfits,omitzero"`
	// Late has the members that have more columns in later files than in the first one.
	Late []string `json:"late,omitempty"`
	// Widens means that the files may be rewritten, see widen.go. It is false if the folder has files that were
	// written under the guarantee that they are immutable.
	Widens bool `json:"widens,omitempty"`
	// Narrow has the members that cannot be widened, because of values in earlier files. See widen.go.
	Narrow []string `json:"narrow,omitempty"`
	// Inherited has the columns of the runs in filesRun.Continued, until this run has chosen its own.
	Inherited *parquetfile.Schema `json:"inherited,omitempty"`
	// AddsKey means that the rows have the member _key. Keyless means that they need it, and that the run began
	// while it could not be added.
	AddsKey bool       `json:"adds_key,omitempty"`
	Keyless bool       `json:"keyless,omitempty"`
	Null    nullValues `json:"null,omitzero"`
	// HexKeys means that _key has invalid UTF-8 in hexadecimal, and not as U+FFFD like old files.
	// A run takes it from the runs that it continues, because readers match rows by _key across runs.
	HexKeys bool `json:"hex_keys,omitempty"`
	// Flawed has Late and Null of earlier runs, by run. An entry counts while its run is in filesRun.Continued.
	Flawed map[string]fileFlaws `json:"flawed,omitempty"`
}

// fileFlaws says why readers miss values in the files of a run. A later run in the same folder does not correct that.
type fileFlaws struct {
	Late []string   `json:"late,omitempty"`
	Null nullValues `json:"null,omitzero"`
}

// flawsByRun returns the flaws of this run and of the runs that it continues. It leaves out runs without any.
func (p *progress) flawsByRun() map[string]fileFlaws {
	all := map[string]fileFlaws{}
	for _, run := range p.Continued {
		if flaws, ok := p.Flawed[run]; ok {
			all[run] = flaws
		}
	}
	if p.Late != nil || p.Null.Member != "" {
		all[p.Run] = fileFlaws{p.Late, p.Null}
	}
	return all
}

// sampleBytes is the amount of the results after the first batch that helps to choose the columns.
const sampleBytes = 16 << 20

// settle adds the members of a batch to the columns, and ends the changes of their types. declare has been called.
func (t *writer) settle(ctx context.Context, b *fileBatch) error {
	saved, first := &t.saved, t.written == nil
	if saved.Null.Member == "" {
		saved.Null = b.nulls
	}
	if t.format != formatNDJSON {
		for _, file := range b.files {
			for _, row := range file.rows {
				saved.Columns.Learn(row)
			}
		}
		if first && saved.Columns.Undecided() {
			if err := t.learnSample(ctx, b.end); err != nil {
				return err
			}
		}
	}
	saved.Columns.Settle()
	now := t.layout(&saved.Columns)
	switch {
	case saved.Inherited == nil:
	case saved.Adds:
		t.written, first = t.layout(saved.Inherited), false
	case !maps.Equal(now, t.layout(saved.Inherited)):
		saved.Continued = nil
	}
	for _, c := range saved.Columns.Fields {
		if !first && now[c.Name] != t.written[c.Name] && !slices.Contains(saved.Late, c.Name) {
			saved.Late = append(saved.Late, c.Name)
		}
	}
	saved.Widens = saved.Widens || first && len(saved.Continued) == 0
	saved.Inherited, t.written = nil, now
	return nil
}

// layout returns the type of each column of the files, by name. Files can be read together if it is the same.
func (d *options) layout(s *parquetfile.Schema) map[string]string {
	types := map[string]string{}
	for _, c := range s.Fields {
		switch {
		case d.format == formatCSV:
			types[c.Name] = formatCSV // a cell has no type
		case d.format == formatParquet && !slices.Contains(d.partitionBy, c.Name) && c.Layout() != "":
			types[c.Name] = c.Layout()
		}
	}
	return types
}

// plannedFields returns what the plan knows about the members of the rows in files.
func (t *writer) plannedFields(ctx context.Context) ([]codecs.TypeField, error) {
	row, err := t.RowType(ctx)
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case fault.Retryable(err):
		return nil, err
	case err != nil: // the query can no longer run, for example without its topic, but its rows can be written
		row = &codecs.Type{}
	}
	return t.fieldsInFiles(row.Fields), nil
}

// declare adds the members whose types are known without rows.
func (t *writer) declare(ctx context.Context) error {
	known, err := t.plannedFields(ctx)
	if err != nil {
		return err
	}
	names := make([]codecs.TypeField, len(known)) // the columns have the order of the members
	for i, f := range known {
		names[i].Name = f.Name
	}
	t.saved.Columns.Declare(&codecs.Type{Fields: slices.Concat(names, t.fieldsInFiles(t.columns), known)})
	if t.saved.Inherited != nil {
		t.saved.Columns.Inherit(t.saved.Inherited, t.Sink.Members == nil)
	}
	return nil
}

// learnSample learns the columns of the results that wait after an offset, and of a sample of the query's topics.
func (t *writer) learnSample(ctx context.Context, from log.Offset) error {
	s := t.newSplitter()
	var hints [][]byte // the query may start after their records
	for _, result := range t.Sample(ctx) {
		_, row := s.split(result, nil, false, 0)
		hints = append(hints, slices.Clone(row))
	}
	if ctx.Err() != nil { // the sample may be incomplete
		return context.Cause(ctx)
	}
	own, err := t.Partition()
	if err != nil {
		return err
	}
	_, err = t.Scan(from, min(own.Next, t.End), sampleBytes, &t.buf, nil,
		func(_ log.Offset, values, keys [][]byte) {
			for i := range values {
				_, row := s.split(values[i], keys[i], output.IsWithdrawal(keys[i]), 0)
				t.saved.Columns.Learn(row)
			}
		})
	t.saved.Columns.LearnHints(hints)
	return err
}
