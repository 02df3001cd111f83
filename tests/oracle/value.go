package oracle

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// kind is the type of a value. Values of different kinds sort in this order, except that all numbers are compared by
// value.
type kind uint8

const (
	missing kind = iota
	null
	boolean
	integer
	float
	text
	array
	object
	unsigned // an integer above the largest int64
	decimal
)

// value is a JSON value, or a missing member.
type value struct {
	kind kind
	b    bool
	i    int64
	f    float64
	s    string     // a text; the digits of an unsigned or decimal; the notation of another number
	in   *container // of an array or object
}

// container has the contents of an array or object.
type container struct {
	lacks []string // fields of a joined row, as a query writes them, that the join has not stored
	raw   []byte   // original text from the record; nil in a joined row
	names []string // names of an object's members, sorted
	list  []value  // the elements, or the members in the order of their names
}

func ofBool(b bool) value     { return value{kind: boolean, b: b} }
func ofInt(i int64) value     { return value{kind: integer, i: i} }
func ofFloat(f float64) value { return value{kind: float, f: f} }
func ofText(s string) value   { return value{kind: text, s: s} }

func (v value) none() bool   { return v.kind <= null }
func (v value) isTrue() bool { return v.kind == boolean && v.b }

// maxDepth is the maximum nesting depth of a record.
const maxDepth = 512

const byteOrderMark = "\ufeff"

// parseRecord parses a record. It returns false unless the record is one JSON object in UTF-8, without lone surrogates,
// numbers beyond float64 and nesting beyond maxDepth. A leading byte-order mark is ignored.
func parseRecord(record []byte) (value, bool) {
	record = bytes.TrimPrefix(record, []byte(byteOrderMark))
	if !json.Valid(record) || !utf8.Valid(record) || loneSurrogate(record) {
		return value{}, false
	}
	v, ok := (&scanner{text: record}).value(0)
	return v, ok && v.kind == object
}

// loneSurrogate reports whether valid JSON contains an escape for only one half of a surrogate pair.
func loneSurrogate(record []byte) bool {
	unit := func(at int) int64 {
		if at+6 > len(record) || record[at] != '\\' || record[at+1] != 'u' {
			return -1
		}
		n, _ := strconv.ParseInt(string(record[at+2:at+6]), 16, 64)
		return n
	}
	for i := 0; i < len(record); i++ {
		if record[i] != '\\' {
			continue
		}
		switch u := unit(i); {
		case u >= 0xDC00 && u <= 0xDFFF:
			return true
		case u >= 0xD800 && u <= 0xDBFF:
			if low := unit(i + 6); low < 0xDC00 || low > 0xDFFF {
				return true
			}
			i += 11
		default:
			i++
		}
	}
	return false
}

// parse parses valid JSON. Results may nest deeper than records, so maxDepth does not apply.
func parse(text []byte) value {
	v, ok := (&scanner{text: text}).value(-maxDepth)
	if !ok {
		panic("no value: " + string(text))
	}
	return v
}

// scanner parses JSON that encoding/json has found valid.
type scanner struct {
	text []byte
	at   int
}

// next skips white space and returns the byte after it.
func (s *scanner) next() byte {
	for strings.IndexByte(" \t\r\n", s.text[s.at]) >= 0 {
		s.at++
	}
	return s.text[s.at]
}

// value parses a value at the given nesting depth. It returns false for a number beyond float64 and for nesting beyond
// maxDepth.
func (s *scanner) value(depth int) (value, bool) {
	switch c := s.next(); c {
	case 'n':
		s.at += len("null")
		return value{kind: null}, true
	case 't':
		s.at += len("true")
		return ofBool(true), true
	case 'f':
		s.at += len("false")
		return ofBool(false), true
	case '"':
		return ofText(s.string()), true
	case '[', '{':
		if depth == maxDepth {
			return value{}, false
		}
		return s.container(c == '{', depth+1)
	}
	from := s.at
	for s.at < len(s.text) && strings.IndexByte("+-.0123456789eE", s.text[s.at]) >= 0 {
		s.at++
	}
	return ofNumber(string(s.text[from:s.at]))
}

func (s *scanner) string() (text string) {
	from := s.at
	for s.at++; s.text[s.at] != '"'; s.at++ {
		if s.text[s.at] == '\\' {
			s.at++
		}
	}
	s.at++
	quoted := s.text[from:s.at]
	if bytes.IndexByte(quoted, '\\') < 0 {
		return string(quoted[1 : len(quoted)-1])
	}
	must(json.Unmarshal(quoted, &text))
	return text
}

// container parses an array or object. If members share a name, the last one counts.
func (s *scanner) container(members bool, depth int) (v value, ok bool) {
	in, from := &container{}, s.at
	if members && depth == 1 { // capacity for the members of most records
		in.names, in.list = make([]string, 0, 12), make([]value, 0, 12)
	}
	s.at++
	for c := s.next(); c != ']' && c != '}'; c = s.next() {
		if c == ',' {
			s.at++
			s.next()
		}
		place := len(in.list)
		if members {
			name, found := s.string(), false
			if place, found = slices.BinarySearch(in.names, name); !found {
				in.names = slices.Insert(in.names, place, name)
				in.list = slices.Insert(in.list, place, value{})
			}
			s.next()
			s.at++ // the colon
		} else {
			in.list = append(in.list, value{})
		}
		if in.list[place], ok = s.value(depth); !ok {
			return value{}, false
		}
	}
	s.at++
	in.raw = s.text[from:s.at]
	if members {
		return value{kind: object, in: in}, true
	}
	return value{kind: array, in: in}, true
}

// must panics on an error that earlier checks rule out.
func must(err error) {
	if err != nil {
		panic(err)
	}
}

// inside returns the elements of an array, or the members of an object in order of their names.
func (v value) inside() []value {
	if v.in == nil {
		return nil
	}
	return v.in.list
}

// member returns the member of an object, or a missing value.
func (v value) member(name string) value {
	if i, found := slices.BinarySearch(v.in.names, name); found {
		return v.in.list[i]
	}
	return value{}
}

// Step is one step of a path: to a member or, if Member is "", to an element.
type Step struct {
	Member string
	Index  int
}

// at returns the value at a path, or a missing value. Several steps may also match one member whose name contains dots.
// Shorter names are tried first.
func (v value) at(path []Step) value {
	switch {
	case len(path) == 0:
		return v
	case path[0].Member == "" && v.kind == array && path[0].Index < len(v.in.list):
		return v.in.list[path[0].Index].at(path[1:])
	case path[0].Member == "" || v.kind != object:
		return value{}
	}
	name := ""
	for i, step := range path {
		if step.Member == "" {
			break
		}
		name += step.Member
		if found := v.member(name).at(path[i+1:]); found.kind != missing {
			return found
		}
		name += "."
	}
	return value{}
}

// compare orders all values: null < false < true < numbers by exact value < strings
// bytewise < arrays by element < objects by their members in order of names.
func compare(a, b value) int {
	if c := cmp.Compare(a.rank(), b.rank()); c != 0 {
		return c
	}
	switch a.kind {
	case boolean:
		return strings.Compare(strconv.FormatBool(a.b), strconv.FormatBool(b.b)) // "false" < "true"
	case integer, float, unsigned, decimal:
		return a.exact().Cmp(b.exact())
	case text:
		return strings.Compare(a.s, b.s)
	case array:
		return slices.CompareFunc(a.in.list, b.in.list, compare)
	case object:
		return compareObjects(a, b)
	}
	return 0
}

func compareObjects(a, b value) int {
	an, bn := a.in.names, b.in.names
	for i := range min(len(an), len(bn)) {
		if c := strings.Compare(an[i], bn[i]); c != 0 {
			return c
		}
		if c := compare(a.in.list[i], b.in.list[i]); c != 0 {
			return c
		}
	}
	return cmp.Compare(len(an), len(bn))
}

func (v value) rank() kind {
	switch v.kind {
	case missing:
		return null
	case float, unsigned, decimal:
		return integer
	}
	return v.kind
}

// json returns the value as it appears in results. Arrays and objects keep their original text, without white space.
func (v value) json() string {
	if v.number() && v.s != "" {
		return v.s
	}
	switch v.kind {
	case boolean:
		return strconv.FormatBool(v.b)
	case integer:
		return strconv.FormatInt(v.i, 10)
	case float:
		b, err := json.Marshal(v.f)
		must(err)
		return string(b)
	case text:
		return quote(v.s)
	case array, object:
		var b bytes.Buffer
		must(json.Compact(&b, v.in.raw))
		return b.String()
	}
	return "null"
}

// key returns the JSON that represents all values equal to v as a group key, with integral numbers as integers and
// members sorted by name.
func (v value) key() string {
	switch v.kind {
	case integer, float, unsigned, decimal:
		return v.commonNumber().json()
	case array:
		var parts []string
		for _, e := range v.in.list {
			parts = append(parts, e.key())
		}
		return "[" + strings.Join(parts, ",") + "]"
	case object:
		var parts []string
		for i, name := range v.in.names {
			parts = append(parts, quote(name)+":"+v.in.list[i].key())
		}
		return "{" + strings.Join(parts, ",") + "}"
	}
	return v.json()
}

// common returns the value that key writes. A number is not parsed from the text of key, which does not distinguish
// floats from decimals.
func (v value) common() value {
	if v.number() {
		return v.commonNumber()
	}
	return parse([]byte(v.key()))
}

// quote writes a JSON string with the fewest escapes.
func quote(s string) string {
	const hex = "0123456789abcdef"
	b := []byte{'"'}
	for _, c := range []byte(s) {
		switch at := strings.IndexByte("\b\f\n\r\t\"\\", c); {
		case at >= 0:
			b = append(b, '\\', `bfnrt"\`[at])
		case c < ' ':
			b = append(b, `\u00`...)
			b = append(b, hex[c>>4], hex[c&15])
		default:
			b = append(b, c)
		}
	}
	return string(append(b, '"'))
}
