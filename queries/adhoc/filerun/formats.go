package filerun

import (
	"context"

	"leat/codecs"
	"leat/codecs/formats"
	"leat/internal/fault"
)

// fileFormats implements plan.Formats. The file or the spec determines the format of the records.
type fileFormats struct {
	library    *formats.Library
	fileTopics fileTopics
}

// Source implements plan.Formats. JSON has no format.
func (f fileFormats) Source(ctx context.Context, spec codecs.FormatSpec) (codecs.Format, error) {
	if file := f.fileTopics[spec.Topic]; file != nil && file.in != nil && !spec.Keys { // a file has only values
		if row := file.in.file.RowType(); row != nil && !spec.Exact { // envelopes are read as plain JSON
			return typedRows{row}, nil
		}
		spec.Written = file.in.schema()
	}
	if spec.Written == "" && spec.Name == "" && spec.Schema == "" && spec.Message == "" {
		return nil, nil
	}
	format, err := f.library.Source(ctx, spec)
	if err == nil && spec.Written != "" && f.fileTopics[spec.Topic].isTable && hasMarks(format) {
		format = avroChanges{format}
	}
	return format, err
}

// Sink implements plan.Formats: sinks are not written to.
func (f fileFormats) Sink(context.Context, codecs.FormatSpec, *codecs.Type) (codecs.RowFormat, error) {
	return unwritten{}, nil
}

// unwritten is the format of a sink that is not written to.
type unwritten struct{}

// String implements codecs.RowFormat.
func (unwritten) String() string { return "not written" }

// Register implements codecs.RowFormat.
func (unwritten) Register(context.Context) (string, error) { return "", nil }

// Notice implements codecs.RowFormat.
func (unwritten) Notice() string { return "" }

// Writer implements codecs.RowFormat.
func (unwritten) Writer([]string) (codecs.RowWriter, error) {
	return nil, fault.New(fault.Internal, "internal", "sinks are not written to in a run over files")
}
