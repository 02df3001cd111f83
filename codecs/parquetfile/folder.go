package parquetfile

import (
	"encoding/json"
	"errors"
	"io"
	"regexp"
	"slices"
	"strconv"
	"time"

	"leat/codecs"
)

// A file in a folder like city=York lacks the column city, and the name of the folder does not tell its type. So the
// metadata of a file has the columns of Options.Without under this key, as JSON.
const withoutKey = "leat.partition_columns"

// Without implements Reader.
func (r *reader) Without() []Column { return r.without }

// DescribeWithout returns the text for Writer.SetWithout. values has the JSON of each column, or nil if it is missing.
// A column for which the schema has no type, or another one than that of its value, gets the type of the value.
func (s *Schema) DescribeWithout(names []string, values [][]byte) string {
	columns := make([]Column, len(names))
	for i, name := range names {
		c := &columns[i]
		if at := s.Position(name); at >= 0 {
			c.Type, c.Precision, c.Scale = s.Fields[at].Type, s.Fields[at].Precision, s.Fields[at].Scale
		}
		c.Name = name
		isText := c.Type == Text || c.Type == Bytes || c.Type == UUID
		isTime := c.Type == Date || c.Type == Timestamp || c.Type == LocalTimestamp || c.Type == Time
		switch value := values[i]; {
		case value == nil || isTime:
		case value[0] == '"' && !isText:
			c.Type = Text
		case value[0] != '"' && (isText || c.Type == Unknown):
			if c.Type = GuessType(string(value)); c.Type == Text {
				c.Type = JSON
			}
		}
	}
	text, _ := json.Marshal(columns) // cannot fail
	return string(text)
}

// SetWithout stores a result of DescribeWithout in the current file and in those that follow.
func (w *Writer) SetWithout(description string) { w.file.SetKeyValueMetadata(withoutKey, description) }

func parseWithout(text string) (columns []Column) {
	if json.Unmarshal([]byte(text), &columns) != nil {
		return nil
	}
	return columns
}

// Only numbers that are spelled as in JSON count, so 007 is text.
var (
	integerText = regexp.MustCompile(`^(0|-?[1-9]\d*)$`)
	numberText  = regexp.MustCompile(`^-?(0|[1-9]\d*)(\.\d+([eE][-+]?\d+)?|e[-+]\d+)?$`)
)

// GuessType returns the type that the text in the name of a folder looks like.
func GuessType(text string) Type {
	parses := func(layout string) bool {
		_, err := time.Parse(layout, text)
		return err == nil
	}
	switch {
	case integerText.MatchString(text):
		return Int
	case numberText.MatchString(text):
		return Double
	case text == "true" || text == "false":
		return Bool
	case parses(time.DateOnly):
		return Date
	case parses(time.DateTime):
		return Timestamp
	}
	return Text
}

// FromFolder converts the text in the name of a folder to the JSON that a Reader would return for a value of the
// column, and returns the type of that. A value that does not fit the column stays as it is.
func (c *Column) FromFolder(text string) (value []byte, of *codecs.Type) {
	as := scalarType{of: c.Type, precision: c.Precision, scale: c.Scale, unit: time.Microsecond}
	looks := GuessType(text)
	isNumber := looks == Int || looks == Double
	switch c.Type {
	case Text, Bytes, UUID:
		return codecs.AppendJSONString(nil, text), as.asType()
	case Date, Timestamp, LocalTimestamp:
		if t, ok := parseTimestamp(text); ok && c.Type != Date && t.Nanosecond()%1000 == 0 {
			text = t.UTC().Format("2006-01-02T15:04:05.000000")
			if c.Type == Timestamp {
				text += "Z"
			}
		}
		return codecs.AppendJSONString(nil, text), as.asType()
	case Time:
		if ms, err := strconv.ParseInt(text, 10, 32); err == nil {
			text = string(appendClock(nil, ms*1000, time.Microsecond))
		}
		return codecs.AppendJSONString(nil, text), as.asType()
	case Int:
		if _, err := strconv.ParseInt(text, 10, 64); err == nil && looks == Int {
			return []byte(text), as.asType()
		}
	case Double, Decimal, Bool:
		if c.Type == Bool && looks == Bool || c.Type != Bool && isNumber {
			return []byte(text), as.asType()
		}
	}
	nested := text != "" && (text[0] == '{' || text[0] == '[') && json.Valid([]byte(text))
	if isNumber || looks == Bool || nested {
		return []byte(text), codecs.UnknownType()
	}
	return codecs.AppendJSONString(nil, text), codecs.UnknownType()
}

// RestMembers implements Reader.
func (r *reader) RestMembers() (names []string, err error) {
	at := slices.IndexFunc(r.root.fields, func(f *field) bool { return f.name == Rest && f.of == JSON && !f.isRepeated })
	if at < 0 {
		return nil, nil
	}
	only := &reader{root: r.root.fields[at], groups: r.groups, cursors: make([]cursor, len(r.cursors))}
	for seen := map[string]bool{}; ; {
		value, err := only.Next()
		if errors.Is(err, io.EOF) {
			return names, nil
		}
		if err != nil {
			return nil, err
		}
		if value[0] == '{' {
			codecs.EachPart(value, func(name, _ []byte) {
				if !seen[string(name)] {
					seen[string(name)], names = true, append(names, string(name))
				}
			})
		}
	}
}
