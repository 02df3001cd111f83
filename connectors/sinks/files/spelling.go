package files

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"net/url"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"leat/codecs"
)

// A file system that ignores case, as on macOS, takes country=US and country=us for one folder, and readers would get
// one value for the rows of both. So the value that comes first keeps its name, and each other one gets a name with
// escaped letters, such as country=%75s. Readers decode that to the same value.
//
// The sink never removes a folder, so a repeated batch gets the same names.

// claimFunc is objectstore.Store.ClaimFolders.
type claimFunc func(ctx context.Context, parent string, names []string) (taken []string, err error)

// separate moves the files of a batch out of the folders that the store confuses with others.
func (t *writer) separate(ctx context.Context, b *fileBatch, claim claimFunc) error {
	for level := range t.partitionBy {
		parents := map[string]map[string][]*fileRows{} // by the path of the parent, and the name in it
		for _, file := range b.files {
			names := strings.SplitAfter(file.folder, "/")
			parent, name := strings.Join(names[:level], ""), strings.TrimSuffix(names[level], "/")
			if parents[parent] == nil {
				parents[parent] = map[string][]*fileRows{}
			}
			parents[parent][name] = append(parents[parent][name], file)
		}
		for parent, files := range parents {
			taken, err := claim(ctx, t.folder+parent, slices.Sorted(maps.Keys(files)))
			if err != nil {
				return errStore(err)
			}
			for _, name := range taken {
				t.respell(files[name], parent, name, t.partitionBy[level])
			}
		}
	}
	return nil
}

// respell moves files from a folder in parent, which has the value of a member, to the escaped name of that folder.
func (t *writer) respell(files []*fileRows, parent, name, member string) {
	value := name[len(member+"="):]
	if value == nullFolder || value == emptyFolder {
		return // readers know these only in one spelling
	}
	escaped, shortened := escapeLetters(value, valueBytes(member, len(t.partitionBy)))
	for _, file := range files {
		file.folder = parent + member + "=" + escaped + file.folder[len(parent+name):]
		if shortened && t.format == formatParquet && !strings.Contains(value, "~") { // otherwise the rows have the value
			text, _ := url.PathUnescape(value) // appendFolderValue has escaped it
			file.addText(member, text)
		}
	}
}

// addText adds a member to each row.
func (f *fileRows) addText(member, text string) {
	first := codecs.AppendJSONString(append(codecs.AppendJSONString([]byte{'{'}, member), ':'), text)
	for i, row := range f.rows {
		var comma []byte
		if !bytes.Equal(row, []byte("{}")) {
			comma = []byte{','}
		}
		f.rows[i] = slices.Concat(first, comma, row[1:])
	}
}

// escapeLetters takes a result of appendFolderValue, and also escapes its first letter and all letters but a to z. No
// file system confuses the result with a name of another value. One of more than most bytes is shortened.
func escapeLetters(value string, most int) (_ string, shortened bool) {
	var dst []byte
	short, first, hexDigits := 0, true, 0 // short is where a hash would begin
	for _, c := range value {
		switch {
		case hexDigits > 0:
			dst, hexDigits = append(dst, byte(c)), hexDigits-1
		case c == '%':
			dst, hexDigits = append(dst, '%'), 2
		case c >= utf8.RuneSelf, unicode.IsUpper(c), first && unicode.IsLower(c):
			dst, first = appendEscaped(dst, c), false
		default:
			dst = append(dst, byte(c))
		}
		if hexDigits == 0 && len(dst)+1+2*hashBytes <= most {
			short = len(dst)
		}
	}
	if len(dst) <= most {
		return string(dst), false
	}
	hash := sha256.Sum256([]byte(value))
	return string(hex.AppendEncode(append(dst[:short], '~'), hash[:hashBytes])), true
}
