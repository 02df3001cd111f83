package files

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"leat/codecs/parquetfile"
	"leat/codecs/recordfile"
)

// Readers take the types of a folder from its first file, and DuckDB would round 19.5 to fit a column of integers. So
// before a file has a number that needs a wider inferred column, all earlier files are replaced by ones with that
// column and the same rows. Until then every file has only values that fit both types, and an interrupted attempt
// starts over.

// widen gives the files and the progress the types of wider. If an earlier value does not fit these, it changes no
// file, and adds the members to filesColumns.Narrow instead.
func (t *writer) widen(ctx context.Context, wider *parquetfile.Schema) error {
	all, err := t.store.ListAll(ctx, t.folder)
	if err != nil {
		return errStore(err)
	}
	var names []string
	for _, file := range all {
		name, ok := recordfile.ParseSinkName(file.Name)
		_, isRestored := t.saved.Before[name.Run]
		isOwn := name.Run == t.saved.Run || isRestored || slices.Contains(t.saved.Continued, name.Run)
		if ok && isOwn && !name.Altered && name.Format == formatParquet {
			names = append(names, file.Name)
		}
	}
	if err = t.rewrite(ctx, names, wider, false); err == nil {
		err = t.rewrite(ctx, names, wider, true)
	}
	switch {
	case errors.Is(err, parquetfile.ErrMisfit):
		for i, c := range t.saved.Columns.Fields {
			if c.Layout() != wider.Fields[i].Layout() {
				t.saved.Narrow = append(t.saved.Narrow, c.Name)
			}
		}
	case err != nil:
		return errStore(err)
	default:
		t.saved.Columns.TakeTypes(&wider.Column)
		t.written = t.layout(&t.saved.Columns)
	}
	return t.record(ctx)
}

// rewrite encodes files with other columns, one after the other, and stores them if replaces is set.
func (t *writer) rewrite(ctx context.Context, names []string, columns *parquetfile.Schema, replaces bool) error {
	var content bytes.Buffer
	for _, name := range names {
		file, err := t.store.Open(ctx, name)
		if errors.Is(err, fs.ErrNotExist) { // the user has moved it
			continue
		} else if err != nil {
			return err
		}
		content.Reset()
		rows, err := parquetfile.NewReader(file, file.Size())
		if err == nil {
			options := parquetfile.Options{Without: t.partitionBy, Compression: t.compression}
			err = parquetfile.Rewrite(&content, rows, columns, options)
		}
		_ = file.Close()
		if err == nil && replaces {
			err = t.store.Put(ctx, name, func(to io.Writer) error {
				_, err := to.Write(content.Bytes())
				return err
			})
		}
		if err != nil {
			return fmt.Errorf("widen a column of %s: %w", name, err)
		}
	}
	return nil
}
