package querycmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"leat/client"
	"leat/cmd/internal/cli"
	"leat/cmd/internal/output"
	"leat/cmd/internal/outputfile"
	"leat/codecs"
	queryoutput "leat/queries/output"
)

// pageRows is the number of rows that are asked for at once.
const pageRows = 1000

// writeTo writes the results of a query to the named file. If the results are a changelog, each row also gets the
// fields _key, _offset and _op.
func (r rowRange) writeTo(ctx context.Context, s *cli.Session, queries client.Queries, query, name string) error {
	status, err := queries.Get(ctx, query)
	if err != nil {
		return err
	}
	row, err := resultType(ctx, queries, query)
	if err != nil {
		return err
	}
	read := r.pages(ctx, queries, query, client.Results, status.Changes)
	if status.Changes {
		for i := 0; row != nil && i < len(row.Fields); i++ {
			row.Fields[i].Name = queryoutput.NameBesideMarks(row.Fields[i].Name, true)
		}
	}
	first := r
	written, err := outputfile.Write(ctx, s, name, query, row, func(put func([]byte) error) error {
		return r.each(s, read, put)
	})
	if err != nil {
		return err
	}
	first.noteRebuild(s, &status)
	warnIfStale(s, status.Stale)
	if status.Changes {
		s.Warn(fmt.Sprintf("the rows of the query change, so the file has every change: of the rows with the same _key, "+
			`the one with the greatest _offset counts, unless its _op is "delete"; `+
			`"leat query view %s --to FILE" writes only the latest row of each key or group`, query))
	}
	return s.Print(map[string]any{"ok": true, "file": name, "rows": written, "next_offset": r.offset},
		output.Line("%s to %s", output.Plural(written, "row"), name))
}

// each reads the results in the range page by page, calls put for every row, and advances r.offset. It stops at the
// first partial page, so that it ends even if the query keeps producing rows.
func (r *rowRange) each(s *cli.Session, read func(offset int64, limit int) (client.Rows, error),
	put func(row []byte) error) error {
	// Warnings contain counts that change from page to page, so print only the last page's.
	var warnings []string
	defer func() { s.Warn(warnings...) }()
	for done := 0; r.limit == 0 || done < r.limit; done += pageRows {
		most := pageRows
		if r.limit > 0 {
			most = min(most, r.limit-done)
		}
		page, err := read(r.offset, most)
		if err != nil {
			return err
		}
		noteSkipped(s, page.Skipped)
		warnings = page.Warnings
		for _, row := range page.Rows {
			if err := put(row); err != nil {
				return err
			}
		}
		r.offset = page.Next
		if len(page.Rows) < most {
			break
		}
	}
	return nil
}

// resultType returns the type of the results of a query. It is nil if the node can no longer plan the query, for
// example because its topic is gone.
func resultType(ctx context.Context, queries client.Queries, query string) (*codecs.Type, error) {
	text, err := queries.Plan(ctx, query, "types")
	if refusal, ok := errors.AsType[*client.Error](err); ok && refusal.Status < http.StatusInternalServerError {
		return nil, nil
	}
	var stored codecs.StoredType
	if err == nil {
		err = json.Unmarshal(text, &stored)
	}
	return stored.Type(), err
}
