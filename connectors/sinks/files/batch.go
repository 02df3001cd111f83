package files

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"leat/codecs"
	"leat/codecs/parquetfile"
	"leat/connectors/sinks/internal/rawjson"
	"leat/log"
	"leat/operators"
	"leat/queries/output"
	"leat/queries/sink"
)

// Estimates of the memory of a batch, in bytes.
const (
	rowMemory, fileMemory = 40, 160 // beside the text of the row and the name of the folder
	minBatchMemory        = 4 << 20
	arenaBytes            = 256 << 10
)

// fileBatch has the rows of a batch as they are in files.
type fileBatch struct {
	files    []*fileRows // in the order of their first rows
	byFolder map[string]*fileRows
	end      log.Offset // in the log
	nulls    nullValues
	memory   int
	arena    []byte
}

// fileRows has the rows of one file.
type fileRows struct {
	folder  string     // below that of the sink, with a slash at the end; "" without "partition_by"
	first   log.Offset // of its first row, as in the name
	rows    [][]byte
	offsets []log.Offset // of rows, like first
	// without has the types of the members that only the folders have, for the metadata of Parquet; otherwise "".
	without string
}

// nullValues describes the first row that went to a folder for null.
type nullValues struct {
	Member   string `json:"member"`
	Missing  bool   `json:"missing,omitempty"`  // the row did not have the member at all
	Meant    string `json:"meant,omitempty"`    // a member with a similar name that it had instead
	Deletion bool   `json:"deletion,omitempty"` // it was a deletion, and those never have the member
}

func newFileBatch(from log.Offset) *fileBatch {
	return &fileBatch{byFolder: map[string]*fileRows{}, end: from}
}

// add adds the row that s has split last.
func (b *fileBatch) add(s *splitter, folder, row []byte, offset log.Offset) {
	file := b.byFolder[string(folder)]
	if file == nil {
		file = &fileRows{folder: string(folder), first: offset}
		if s.strips && len(s.names) > 0 {
			file.without = s.columns.DescribeWithout(s.names, s.values)
		}
		b.files, b.byFolder[file.folder] = append(b.files, file), file
		b.memory += fileMemory + len(folder) + len(file.without)
	}
	if len(row) > cap(b.arena)-len(b.arena) {
		b.arena = make([]byte, 0, max(arenaBytes, len(row)))
		b.memory += cap(b.arena)
	}
	b.arena = append(b.arena, row...)
	file.rows = append(file.rows, b.arena[len(b.arena)-len(row):])
	file.offsets = append(file.offsets, offset)
	b.memory += rowMemory
}

// load reads the rows from the progress to an offset. It ends earlier if they take more memory than a limit that is
// not 0.
func (t *writer) load(to log.Offset, limit int) (*fileBatch, error) {
	b, s := newFileBatch(t.saved.From), t.newSplitter()
	full := func() bool { return limit > 0 && b.memory >= limit }
	var headers []log.Headers
	for b.end < to && !full() {
		from := b.end
		_, err := t.Scan(from, to, output.ReadBytes, &t.buf, &headers,
			func(_ log.Offset, values, keys [][]byte) {
				for i := 0; i < len(values) && !full(); i++ {
					if !t.IsOmitted(b.end) {
						result := s.withDetails(values[i], output.Details(headers[i]))
						folder, row := s.split(result, keys[i], output.IsWithdrawal(keys[i]), t.saved.Base+b.end)
						b.add(s, folder, row, t.saved.Base+b.end)
					}
					b.end++
				}
			})
		if err != nil {
			return nil, err
		}
		if b.end == from {
			break
		}
	}
	if t.saved.Files > 0 && len(b.files) <= t.saved.Files || b.end < to && !full() {
		return nil, sink.ErrShort(t.LogTopic(), b.end, to)
	}
	b.nulls = s.nulls
	return b, nil
}

// memberOf returns the name that a column has in the output row.
func memberOf(column string, changes, addsKey bool) string {
	if changes && output.NameBesideMarks(column, addsKey) != column {
		return column[1:]
	}
	return column
}

// fieldsInFiles returns the types of the members of the rows in files.
func (t *writer) fieldsInFiles(members []codecs.TypeField) []codecs.TypeField {
	if !t.Sink.Changes {
		return members
	}
	fields := []codecs.TypeField{
		{Name: output.OperationMember, Type: codecs.ScalarType(codecs.Kinds(codecs.String))},
		{Name: output.OffsetMember, Type: codecs.ScalarType(codecs.Kinds(codecs.Int))},
	}
	if t.saved.AddsKey {
		text := codecs.ScalarType(codecs.Kinds(codecs.String))
		fields = append(fields, codecs.TypeField{Name: output.KeyMember, Type: text})
	}
	for _, f := range members {
		if f.Name != operators.WithdrawnMember || !t.Sink.Withdraws {
			name := output.NameBesideMarks(f.Name, t.saved.AddsKey)
			fields = append(fields, codecs.TypeField{Name: name, Type: f.Type})
		}
	}
	return fields
}

// splitter splits a result into the name of its folder and the row for its file.
type splitter struct {
	names   []string // of "partition_by"
	types   []parquetfile.Type
	columns *parquetfile.Schema
	changes bool
	addsKey bool
	hexKeys bool
	// inDeletions is Identity.InDeletions. If only is not nil, a row keeps only these members and those of names.
	inDeletions, only []string
	nulls             nullValues
	// strips says that a member is left out of the row if the folder has its value, as readers of Parquet expect.
	strips           bool
	values           [][]byte // of names in the current row
	folder, row, key []byte

	// coarse has the members that get no details: those that name folders, or by which a later row replaces this one.
	coarse             []string
	detailed, resolved []byte
}

func (t *writer) newSplitter() *splitter {
	s := &splitter{
		names: t.partitionBy, types: make([]parquetfile.Type, len(t.partitionBy)), values: make([][]byte, len(t.partitionBy)),
		changes: t.Sink.Changes, strips: t.format == formatParquet, addsKey: t.saved.AddsKey,
		inDeletions: t.identity.InDeletions, columns: &t.saved.Columns, hexKeys: t.saved.HexKeys,
	}
	for i, name := range s.names {
		if at := t.saved.Columns.Position(name); at >= 0 {
			s.types[i] = t.saved.Columns.Fields[at].Type
		}
	}
	s.coarse = slices.Clone(s.names)
	for _, path := range t.identity.Paths {
		if steps := path.Steps(); len(steps) > 0 {
			s.coarse = append(s.coarse, steps[0].Member)
		}
	}
	return s
}

// withDetails returns a result with the details that its Parquet columns can hold. It is valid until the next call.
func (s *splitter) withDetails(result, details []byte) []byte {
	if details == nil || !s.strips {
		return result
	}
	s.detailed = codecs.MergeDetails(s.detailed[:0], details, result)
	s.resolved = s.columns.ResolveDetails(s.resolved[:0], s.detailed, s.coarse)
	return s.resolved
}

// split returns a folder and a row, which are valid until the next call.
func (s *splitter) split(result, logKey []byte, withdrawn bool, offset log.Offset) (folder, row []byte) {
	if len(s.names) == 0 && !s.changes {
		return nil, result
	}
	s.row, s.folder = append(s.row[:0], '{'), s.folder[:0]
	if s.changes {
		operation := `"upsert"`
		if withdrawn {
			operation = `"delete"`
		}
		s.addMember(output.OperationMember, []byte(operation))
		var digits [20]byte
		s.addMember(output.OffsetMember, strconv.AppendInt(digits[:0], int64(offset), 10))
		if s.addsKey {
			s.addKey(logKey)
		}
	}
	clear(s.values)
	codecs.EachPart(result, func(text, value []byte) {
		name := string(text)
		at := slices.Index(s.names, name)
		switch {
		case at >= 0:
			s.values[at] = value
			if s.strips {
				return
			}
		case withdrawn && name == operators.WithdrawnMember, s.only != nil && !slices.Contains(s.only, name):
			return
		case s.changes:
			name = output.NameBesideMarks(name, s.addsKey)
		}
		s.addMember(name, value)
	})
	for i, name := range s.names {
		if s.nulls.Member == "" && (s.values[i] == nil || rawjson.IsNull(s.values[i])) {
			s.noteNull(i, result, withdrawn)
		}
		var exact bool
		s.folder = append(append(s.folder, name...), '=')
		most := valueBytes(name, len(s.names))
		if s.folder, exact = appendFolderValue(s.folder, s.values[i], s.types[i], most); !exact && s.strips {
			s.addMember(name, s.values[i])
		}
		s.folder = append(s.folder, '/')
	}
	s.row = append(s.row, '}')
	return s.folder, s.row
}

// addKey adds the start of the window, if there is one, and the key of the row, as a text with a JSON array.
func (s *splitter) addKey(logKey []byte) {
	s.key = output.AppendKeyText(s.key[:0], logKey, !s.hexKeys)
	s.addMember(output.KeyMember, nil)
	s.row = codecs.AppendJSONText(s.row, s.key)
}

// noteNull notes that a result has no value for a member of "partition_by".
func (s *splitter) noteNull(at int, result []byte, withdrawn bool) {
	name := s.names[at]
	s.nulls = nullValues{Member: name, Missing: s.values[at] == nil}
	s.nulls.Deletion = withdrawn && s.inDeletions != nil && !slices.Contains(s.inDeletions, name)
	codecs.EachPart(result, func(other, _ []byte) {
		if s.nulls.Missing && strings.EqualFold(string(other), name) {
			s.nulls.Meant = string(other)
		}
	})
}

func (s *splitter) addMember(name string, value []byte) {
	if len(s.row) > 1 {
		s.row = append(s.row, ',')
	}
	s.row = append(append(codecs.AppendJSONString(s.row, name), ':'), value...)
}

const (
	// A name in a file system has at most 255 bytes, and a key in S3 1,024.
	maxFolderBytes, maxFoldersBytes = 240, 540
	nullFolder                      = "__HIVE_DEFAULT_PARTITION__"
	emptyFolder                     = "__empty__"
	hashBytes                       = 8
)

// valueBytes returns the room for the value in the name of a member's folder, which is one of so many levels.
func valueBytes(member string, levels int) int {
	return min(maxFolderBytes, maxFoldersBytes/levels) - len(member) - len("=/")
}

func appendEscaped(dst []byte, c rune) []byte {
	for _, b := range []byte(string(c)) {
		dst = append(dst, '%', "0123456789ABCDEF"[b>>4], "0123456789ABCDEF"[b&15])
	}
	return dst
}

// appendFolderValue appends a value in the notation of Hive, in at most so many bytes. value is JSON, or nil if the
// member is missing. exact is false if a reader cannot tell the value from the result.
func appendFolderValue(dst, value []byte, of parquetfile.Type, most int) (_ []byte, exact bool) {
	if value == nil || rawjson.IsNull(value) {
		return append(dst, nullFolder...), true
	}
	text := rawjson.Text(value)
	if text == "" { // Spark refuses a folder without a value
		return append(dst, emptyFolder...), false
	}
	if rawjson.IsNumber(value) {
		text = timeInFolder(text, of)
	}
	// Some readers take the text NULL for null too, and some file systems ignore case.
	reserved := strings.EqualFold(text, nullFolder) || strings.EqualFold(text, emptyFolder) ||
		strings.EqualFold(text, "null")
	from, short := len(dst), len(dst) // short is where a hash would begin
	for i, c := range text {
		plain := unicode.IsLetter(c) || unicode.IsDigit(c) || c == '-' || c == '_' ||
			c == '.' && i > 0 && i+1 < len(text) && text[i-1] != '.' && text[i+1] != '.'
		if plain && (i > 0 || !reserved) {
			dst = utf8.AppendRune(dst, c)
		} else {
			dst = appendEscaped(dst, c)
		}
		switch length := len(dst) - from; {
		case length > most:
			hash := sha256.Sum256([]byte(text))
			return hex.AppendEncode(append(dst[:short], '~'), hash[:hashBytes]), false
		case length+1+2*hashBytes <= most:
			short = len(dst)
		}
	}
	return dst, text != nullFolder && text != emptyFolder
}

// timeInFolder returns the text of a number that is milliseconds by its type, and other numbers as they are.
func timeInFolder(number string, of parquetfile.Type) string {
	if of != parquetfile.Date && of != parquetfile.Timestamp && of != parquetfile.LocalTimestamp {
		return number
	}
	ms, err := strconv.ParseInt(number, 10, 64)
	switch t := time.UnixMilli(ms).UTC(); {
	case err != nil:
		return number
	case of == parquetfile.Date && t.Equal(t.Truncate(24*time.Hour)):
		return t.Format(time.DateOnly)
	default:
		return t.Format(time.DateTime + ".999")
	}
}
