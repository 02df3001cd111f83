package recordfile

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"leat/codecs"
	"leat/codecs/parquetfile"
)

// folder is a folder with a name like city=York, which gives the value of a column to the rows in it.
type folder struct {
	column, text string
	null         bool
	doubtful     bool // the value is NULL, which some programs write for null and others for that text
}

// foldersOf returns the unbroken run of such folders that has a file, outermost first.
func foldersOf(path string, ofSink bool) (list []folder) {
	names := strings.Split(path, "/")
	for _, name := range slices.Backward(names[:len(names)-1]) {
		column, text, found := strings.Cut(name, "=")
		if !found || column == "" {
			break
		}
		f := folder{column: unescape(column), text: unescape(text)}
		f.doubtful = text == "NULL" // the sink escapes this text, and the next
		f.null = text == "__HIVE_DEFAULT_PARTITION__" || f.doubtful
		if ofSink && text == "__empty__" {
			f.text = ""
		}
		if !slices.ContainsFunc(list, func(inner folder) bool { return inner.column == f.column }) {
			list = append(list, f)
		}
	}
	slices.Reverse(list)
	return list
}

func unescape(text string) string {
	if plain, err := url.PathUnescape(text); err == nil {
		return plain
	}
	return text
}

// folderTypes has the types of the columns of folders, for files that do not have them in their metadata. All values of
// a column choose its type, so that zip=01234 makes zip=90210 a text too.
type folderTypes map[string]parquetfile.Type

func (all folderTypes) learn(f *placedFile) {
	for _, in := range f.folders {
		before, t := all[in.column], parquetfile.GuessType(in.text)
		if t == parquetfile.Timestamp && !f.ofSink() { // only those of the sink are known to be in UTC
			t = parquetfile.Text
		}
		if t == parquetfile.Double && hasSpareZero(in.text) { // as a number, the version 1.10 would equal 1.1
			t = parquetfile.Text
		}
		switch {
		case in.null:
			t = before
		case before == parquetfile.Unknown || before == t:
		case isNumberType(before) && isNumberType(t):
			t = parquetfile.Double
		default:
			t = parquetfile.Text
		}
		all[in.column] = t
	}
}

// hasSpareZero reports whether a number has a zero at the end of its fraction. That of "2.0" does not count, because
// many programs write whole floats in this way.
func hasSpareZero(number string) bool {
	_, fraction, _ := strings.Cut(number, ".")
	return len(fraction) > 1 && strings.HasSuffix(fraction, "0") && !strings.ContainsAny(fraction, "eE")
}

func isNumberType(t parquetfile.Type) bool { return t == parquetfile.Int || t == parquetfile.Double }

// folderValue is the value that a folder gives to a column.
type folderValue struct {
	codecs.TypeField
	quotedName, value []byte
}

// valuesOf returns the values that the folders of a file add to its rows, and notes on those that are left out. parquet
// is nil for other formats.
func (all folderTypes) valuesOf(
	f *placedFile, parquet parquetfile.Reader, o *Options,
) (_ []folderValue, notes []string) {
	var declared []parquetfile.Column
	var own *codecs.Type
	if parquet != nil {
		declared, own = parquet.Without(), parquet.Type()
	}
	for _, c := range declared {
		if !slices.ContainsFunc(f.folders, func(in folder) bool { return in.column == c.Name }) {
			notes = append(notes, fmt.Sprintf("the rows lack the column %q, because the file is no longer in the folder "+
				"%s=… to which it was written", c.Name, c.Name))
		}
	}
	var values []folderValue
	for _, in := range f.folders {
		c := parquetfile.Column{Type: all[in.column]}
		at := slices.IndexFunc(declared, func(c parquetfile.Column) bool { return c.Name == in.column })
		switch {
		case at < 0 && declared != nil, own != nil && own.Leads(codecs.MemberPath(in.column)):
			continue
		case o.Fits != nil && !o.Fits(in.column):
			notes = append(notes, fmt.Sprintf("the column %q of the folders is left out, because the schema lacks it", in.column))
			continue
		case at >= 0:
			c = declared[at]
		}
		v := folderValue{TypeField: codecs.TypeField{Name: in.column}, quotedName: codecs.AppendJSONString(nil, in.column)}
		if v.value, v.Type = c.FromFolder(in.text); v.value[0] != '"' && o.isText(in.column) {
			v.value, v.Type = codecs.AppendJSONString(nil, in.text), codecs.ScalarType(codecs.Kinds(codecs.String))
		}
		if in.doubtful && !o.isText(in.column) {
			notes = append(notes, fmt.Sprintf("the folder %s=NULL is read as null; if it is that text, add %s", in.column,
				o.Hints.option("text", in.column)))
		}
		if in.null && (!in.doubtful || !o.isText(in.column)) {
			v.value, v.Type = []byte("null"), codecs.ScalarType(codecs.Kinds(codecs.Null))
		}
		values = append(values, v)
	}
	return values, notes
}
