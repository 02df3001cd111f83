package recordfile

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/codecs/parquetfile"
)

// placedFile is a file with all that its path tells about its rows.
type placedFile struct {
	File
	folders []folder
	// Of a file that a sink has written; otherwise zero.
	query, began, format string
	run                  string // with the query
	first                int64  // the offset of its first row
}

func place(file File) *placedFile {
	f := &placedFile{File: file}
	if name, ok := ParseSinkName(file.Path); ok {
		f.run, f.query, f.format, f.first = name.Query+"-"+name.Run, name.Query, name.Format, name.First
		f.began, _, _ = strings.Cut(name.Run, "_")
	}
	f.folders = foldersOf(file.Path, f.ofSink())
	return f
}

func (f *placedFile) ofSink() bool { return f.run != "" }

// completion adds to the rows of a file what is stored outside of their columns.
type completion struct {
	values []folderValue
	// hasRest says that the member parquetfile.Rest has the members that did not fit their columns or folders, and
	// restores that they are put back.
	hasRest, restores bool
	marksDeletions    bool
	row               []byte
}

// complete makes a Reader complete the rows of a file. alone says that the file is read by its own name. Then only
// Parquet files of a sink get the columns of their folders, because other files may lie in such folders by chance.
func (r *Reader) complete(f *placedFile, types folderTypes, o *Options, alone bool) {
	var parquet parquetfile.Reader
	if p, ok := r.records.(*parquetRecords); ok {
		parquet = p.file
	}
	c := &completion{hasRest: f.ofSink() && f.format != "ndjson", marksDeletions: o.MarkDeletions && r.schema == ""}
	c.restores, r.completion = c.hasRest && !alone, c
	if f.ofSink() && parquet == nil { // its rows have these members themselves
		return
	}
	values, notes := types.valuesOf(f, parquet, o)
	switch {
	case o.Binary || o.Lines || r.schema != "":
		if len(values) > 0 && !alone {
			r.notes = append(r.notes, fmt.Sprintf("folders such as %s=… add no columns to binary records", values[0].Name))
		}
	case !alone || f.ofSink() || parquet != nil && parquet.Without() != nil:
		c.values, r.notes = values, append(r.notes, notes...)
	case len(values) > 0:
		r.unadded = values
	}
	for _, v := range c.values {
		r.folderColumns = append(r.folderColumns, v.Name)
	}
}

// noteUnadded adds a note if the first row of a file that is read alone lacks a column of its folders.
func (r *Reader) noteUnadded(row []byte) {
	for _, v := range r.unadded {
		if row[0] == '{' && !bytes.Contains(row, v.quotedName) {
			r.notes = append(r.notes, fmt.Sprintf("the rows lack the column %q of the folder %s=…; to add it, name the "+
				"folder or a pattern instead of the file", v.Name, v.Name))
		}
	}
	r.unadded = nil
}

// apply returns the complete row, which is valid until the next call.
func (c *completion) apply(row []byte) []byte {
	deleted := c.marksDeletions && isDeletion(row)
	rest := (c.restores || c.hasRest && len(c.values) > 0) && bytes.Contains(row, []byte(`"`+parquetfile.Rest+`":`))
	if !deleted && !rest && len(c.values) == 0 {
		return row
	}
	text := bytes.TrimSpace(row)
	if len(text) < 2 || text[0] != '{' || text[len(text)-1] != '}' {
		return row
	}
	switch mayHave := func(v folderValue) bool { return bytes.Contains(text, v.quotedName) }; {
	case !rest && !slices.ContainsFunc(c.values, mayHave):
		c.row = append(c.row[:0], bytes.TrimSpace(text[:len(text)-1])...)
		for _, v := range c.values {
			c.add(v.Name, v.value)
		}
	case parquetfile.CheckRow(text) != nil:
		return row
	default:
		c.rebuild(text)
	}
	if deleted {
		c.add(debezium.DeletedMember, []byte(`"true"`))
	}
	c.row = append(c.row, '}')
	return c.row
}

func (c *completion) add(name string, value []byte) {
	if len(c.row) > 1 {
		c.row = append(c.row, ',')
	}
	c.row = append(append(codecs.AppendJSONString(c.row, name), ':'), value...)
}

// rebuild writes a row that may have values for the columns of the folders itself, up to its closing brace.
func (c *completion) rebuild(row []byte) {
	var names []string
	values, rest := map[string][]byte{}, []byte(nil)
	set := func(name string, value []byte) {
		if values[name] == nil {
			names = append(names, name)
		}
		values[name] = value
	}
	codecs.EachPart(row, func(name, value []byte) {
		isRest := c.hasRest && string(name) == parquetfile.Rest
		if isRest && value[0] == '{' {
			rest = value
		}
		if !isRest || !c.restores {
			set(string(name), value)
		}
	})
	for _, v := range c.values {
		if values[v.Name] == nil {
			set(v.Name, v.value)
		}
	}
	if rest != nil {
		codecs.EachPart(rest, func(name, value []byte) {
			if c.restores || slices.ContainsFunc(c.values, func(v folderValue) bool { return v.Name == string(name) }) {
				set(string(name), value)
			}
		})
	}
	c.row = append(c.row[:0], '{')
	for _, name := range names {
		c.add(name, values[name])
	}
}

// A sink begins each change of a row with its operation and its offset.
const (
	upsertStart   = `{"_op":"upsert","_offset":`
	deletionStart = `{"_op":"delete","_offset":`
)

// IsChange reports whether a row in JSON has the marks of a change.
func IsChange(row []byte) bool {
	return bytes.Contains(row, []byte(upsertStart[1:])) || isDeletion(row)
}

// isDeletion reports whether a row is marked as a deletion. An export of results has the marks after its own members.
func isDeletion(row []byte) (is bool) {
	if at := bytes.Index(row, []byte(deletionStart[1:])); at <= 1 || parquetfile.CheckRow(row) != nil {
		return at == 1
	}
	codecs.EachPart(row, func(name, value []byte) { // the marks may be those of a nested object
		is = is || string(name) == "_op" && string(value) == `"delete"`
	})
	return is
}

// offsetOfChange returns the offset that a sink has given to a change. ok is false for other rows.
func offsetOfChange(row []byte) (offset int64, ok bool) {
	if !bytes.HasPrefix(row, []byte(upsertStart)) && !bytes.HasPrefix(row, []byte(deletionStart)) {
		return 0, false
	}
	digits := row[len(upsertStart):]
	offset, err := strconv.ParseInt(string(digits[:max(0, bytes.IndexAny(digits, ",}"))]), 10, 64)
	return offset, err == nil
}
