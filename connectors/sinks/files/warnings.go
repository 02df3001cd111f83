package files

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"leat/codecs"
	"leat/codecs/recordfile"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/sink"
)

// writeAgain ends advice that changes the files. Those that exist stay as they are, so they need a folder of their own.
const writeAgain = `, and rebuild the query with another "path"`

var _ sink.Warner = (*options)(nil)

// Warnings implements sink.Warner.
func (d *options) Warnings(to *sink.Sink, doc bus.Doc) ([]string, error) {
	saved, err := bus.DecodeDoc[progress](doc)
	for _, run := range saved.Continued {
		flaws := saved.Flawed[run]
		saved.Late, saved.Null = append(saved.Late, flaws.Late...), cmp.Or(saved.Null, flaws.Null)
	}
	list := []string{d.columnsWarning(to, &saved), d.nullWarning(to, saved.Null), othersWarning(to, &saved.filesRun)}
	if saved.Keyless {
		list = append(list, fmt.Sprintf("the rows of sink %s change, but have no field that identifies them, so a reader "+
			`cannot find the current ones: rebuild the query with another "path", and its files get the column %q`,
			to, output.KeyMember))
	}
	return slices.DeleteFunc(list, func(text string) bool { return text == "" }), err
}

// columnsWarning describes the values that readers do not find in their columns. It ends with one declaration for all
// of them.
func (d *options) columnsWarning(to *sink.Sink, saved *progress) string {
	var problems, late, untyped, declarations []string
	for _, c := range saved.Columns.Fields {
		if d.format == formatNDJSON || d.format == formatParquet && slices.Contains(d.partitionBy, c.Name) {
			continue
		}
		name := memberOf(c.Name, to.Changes, saved.AddsKey)
		quoted := string(codecs.AppendJSONString(nil, name))
		switch {
		case d.format == formatParquet && c.Untyped():
			untyped = append(untyped, quoted)
		case slices.Contains(saved.Late, c.Name):
			late = append(late, quoted)
		case !c.TooNarrow():
			continue
		}
		declarations = append(declarations, quoted+": "+c.Declaration())
	}
	if m := saved.Misfits; m.Rows > 0 {
		problems = append(problems, fmt.Sprintf(`has written %d of its rows with a value in the column "_rest", because `+
			"it does not fit its own column or folder, most recently for the field %s", m.Rows, m.Member))
	}
	if late != nil {
		problems = append(problems, fmt.Sprintf(`has columns for %s that its first files lack, so readers of the folder `+
			`leave them out or fail, unless they merge the columns of all files`, strings.Join(late, ", ")))
	}
	if untyped != nil {
		problems = append(problems, fmt.Sprintf(`leaves out all or a part of %s, which has had no value that shows its `+
			`type ("text" below is a guess)`, strings.Join(untyped, ", ")))
	}
	if problems == nil {
		return ""
	}
	text := fmt.Sprintf("sink %s %s; to get the same columns with all values in every file, ", to,
		strings.Join(problems, "; it "))
	if declarations == nil {
		return text + `give the field another name or value in "select"` + writeAgain
	}
	text += `declare "columns": {` + strings.Join(declarations, ", ") + "} in the sink"
	if d.columns != nil {
		text += ", beside the other columns that it declares"
	}
	return text + writeAgain
}

// nullWarning describes the rows in a folder for null.
func (d *options) nullWarning(to *sink.Sink, n nullValues) string {
	if n.Member == "" || d.format != formatParquet && !n.Missing {
		return ""
	}
	text := fmt.Sprintf("sink %s has written rows to the folder %s=%s", to, n.Member, nullFolder)
	if d.format == formatParquet {
		text += ", which pandas cannot read"
	}
	switch {
	case n.Meant != "":
		return text + fmt.Sprintf(`: they have no field %q; if you mean %q, write that in "partition_by"`, n.Member,
			n.Meant) + writeAgain
	case n.Deletion:
		return text + fmt.Sprintf(": they are deletions, which have only the fields that identify a row; remove %q "+
			`from "partition_by"`, n.Member) + writeAgain
	}
	return text + fmt.Sprintf(`: they have no value for %q; give them one in "select", as with %[1]s ?? 'none'`,
		n.Member) + writeAgain
}

// othersWarning describes the files of other runs in the folder.
func othersWarning(to *sink.Sink, saved *filesRun) string {
	name, ok := recordfile.ParseSinkName(saved.Others.Example)
	if !ok {
		return ""
	}
	text := fmt.Sprintf("the folder of sink %s has files of other runs, %d in all", to, saved.Others.Count)
	offset, restored := saved.Before[name.Run]
	if restored || saved.Others.Own { // the name of a file begins with that of its query, which the reader may not know
		text += ", such as " + saved.Others.Example
	}
	switch {
	case restored:
		text += fmt.Sprintf(": the files %s-%s-* from the number %s on were written after the backup that was restored, so "+
			"their rows may come again; delete or move them unless they have rows that the restore has lost", name.Query,
			name.Run, fileOffset(offset))
	case saved.Others.Own:
		problem := "rows twice"
		if to.Changes {
			problem = "rows that no longer exist, or files with different columns"
		}
		text += fmt.Sprintf(": an earlier run of this query wrote it, so readers may find %s; delete or move the files "+
			"%s-%s-* if the current run replaces them", problem, name.Query, name.Run)
	default:
		text += fmt.Sprintf(`: query %q wrote there too, and readers take the rows of both queries for one table; `+
			`delete or move its files, or rebuild this query with another "path"`, name.Query)
	}
	return text + "; this warning ends when they are gone and the sink writes again"
}
