package debezium

import (
	"fmt"
	"strconv"
	"strings"
	"unsafe"

	"leat/codecs"
	"leat/codecs/internal/jsontext"
)

// Options say how the records of a source are read.
type Options struct {
	// Flat means that a record is a row, as Kafka Connect writes it, and not a change in Debezium's envelope.
	Flat bool
	// Stream means that the fields of a deletion are those of the row before it.
	Stream bool
	// Kept has the wrappers of MongoDB's extended JSON that are not converted.
	Kept Wrappers
	// Pinned is the type of the rows in the Avro schema of the query, as they are written; nil = none. If the schema of a
	// record lacks one of its columns, the row gets the default of that column.
	Pinned *codecs.Type
}

// String tells options apart that read the same records differently, given the same schema.
func (o *Options) String() string {
	return fmt.Sprintf("flat=%t stream=%t kept=%d", o.Flat, o.Stream, o.Kept)
}

// converter rewrites the JSON text of rows, so that each value means what it meant in the database.
// docs/queries/debezium.md lists the types. A value that is not written as its type says is left as it is, and so is
// the placeholder of a value that Debezium could not read. The results are texts of codecs.Object values, in which
// decimals are marked. Not safe for concurrent use.
type converter struct {
	options Options
	byText  map[string]*table       // by the JSON of a Connect schema
	byType  map[*codecs.Type]*table // by the type of Avro records
	text    string                  // the schema in JSON that was used last
	last    *table                  // its table
	out     []byte
	buffer  []byte
	fault   jsontext.Fault

	textBytes int // of the keys of byText
}

// table is what a schema says about rows.
type table struct {
	row      *column // nil if the schema does not describe rows
	defaults []byte  // the members that rows lack and gain from Options.Pinned, each after a comma
}

// Limits of the schemas that a converter remembers: their number, and the total size of those in JSON.
const (
	maxTables    = 64
	maxTextBytes = 1 << 20
)

// newConverter returns a converter that has seen no schema yet.
func newConverter(options Options) *converter {
	return &converter{options: options, byText: map[string]*table{}, byType: map[*codecs.Type]*table{}, last: &table{}}
}

// tableIn returns the table for a schema in JSON.
func (c *converter) tableIn(text string) *table {
	if text == c.text {
		return c.last
	}
	c.text, c.last = strings.Clone(text), c.byText[text]
	if c.last == nil {
		if len(c.byText) == maxTables || c.textBytes > maxTextBytes {
			clear(c.byText)
			c.textBytes = 0
		}
		c.textBytes += len(text)
		c.last = c.newTable(parseSchema(text))
		c.byText[c.text] = c.last
	}
	return c.last
}

// tableOf returns the table for Avro records of a type.
func (c *converter) tableOf(record *codecs.Type) *table {
	t := c.byType[record]
	if t == nil {
		if len(c.byType) == maxTables {
			clear(c.byType)
		}
		t = c.newTable(record)
		c.addDefaults(t)
		c.byType[record] = t
	}
	return t
}

func (c *converter) newTable(record *codecs.Type) *table {
	written := c.options.RowOf(record)
	if written == nil {
		return &table{}
	}
	return &table{row: c.options.compile(written)}
}

func (c *converter) addDefaults(t *table) {
	if c.options.Pinned == nil || t.row == nil {
		return
	}
	for _, f := range c.options.Pinned.Fields {
		if t.row.fields[f.Name] == nil && f.Default != "" && f.Default != "null" {
			t.defaults = append(codecs.AppendJSONString(append(t.defaults, ','), f.Name), ':')
			t.defaults = append(t.defaults, c.rewrite(bytesOf(f.Default), c.options.compile(f.Type))...)
		}
	}
}

// row returns the converted text of a row, which is valid until c.out is reset.
func (c *converter) row(text []byte, t *table) []byte {
	text = c.rewrite(text, t.row)
	if t.defaults == nil || len(text) <= len("{}") {
		return text
	}
	from := len(c.out)
	c.out = append(append(append(c.out, text[:len(text)-1]...), t.defaults...), '}') // from Avro: no white space
	return c.out[from:]
}

// rewriter copies a JSON text and replaces values in it.
type rewriter struct {
	*converter
	src    []byte
	from   int // where the result begins in out
	copied int // src[:copied] has been written to out
}

// rewrite returns the converted text of a value of a column, which may be nil.
func (c *converter) rewrite(text []byte, of *column) []byte {
	if of == nil || of.form == asItIs {
		return text
	}
	r := rewriter{converter: c, src: text, from: len(c.out)}
	return r.result(r.value(of, jsontext.Start(text), 0))
}

// result returns the rewritten text, or the original if it is invalid or has not changed.
func (r *rewriter) result(end int) []byte {
	if end < 0 || r.copied == 0 {
		r.out = r.out[:r.from]
		return r.src
	}
	r.out = append(r.out, r.src[r.copied:]...)
	return r.out[r.from:]
}

// value converts the value at src[at], and returns the index after it, or -1 for invalid JSON.
func (r *rewriter) value(of *column, at, depth int) int {
	if of == nil || of.form == asItIs || at >= len(r.src) {
		return jsontext.Skip(r.src, at, depth, &r.fault)
	}
	if first := r.src[at]; of.form == nested && (first == '{' || first == '[') {
		if first == '[' && isPlaceholder(r.src[at:]) {
			return jsontext.Skip(r.src, at, depth, &r.fault)
		}
		return jsontext.Each(r.src, at, depth, &r.fault, func(name []byte, _, at int) int {
			if of.fields != nil {
				return r.value(of.fields[string(name)], at, depth+1)
			}
			return r.value(of.inside, at, depth+1)
		})
	}
	end := jsontext.Skip(r.src, at, depth, &r.fault)
	if end >= 0 && r.src[at] != 'n' {
		r.replace(at, end, func(dst []byte) ([]byte, bool) { return r.scalar(dst, of, r.src[at:end], depth) })
	}
	return end
}

// Values are converted until a row has grown to growthPerRow plus growthPerByte for each of its bytes. Only a harmful
// schema gets there, for example by declaring thousands of bits for each element of an array.
const growthPerRow, growthPerByte = 256 << 10, 32

// replace writes what the function appends in place of src[at:end], if it succeeds.
func (r *rewriter) replace(at, end int, with func(dst []byte) ([]byte, bool)) {
	if len(r.out)-r.from > growthPerRow+growthPerByte*len(r.src) {
		return
	}
	r.out, r.copied = append(r.out, r.src[r.copied:at]...), at
	if out, ok := with(r.out); ok {
		r.out, r.copied = out, end
	}
}

// placeholderBytes is how Debezium's placeholder for a value that it could not read begins in an array of numbers.
const placeholderBytes = "[95,95,100,101,98,101,122,105,117,109,95,"

func isPlaceholder(array []byte) bool { return strings.HasPrefix(view(array), placeholderBytes) }

// scalar appends the conversion of one valid JSON value.
func (c *converter) scalar(dst []byte, of *column, text []byte, depth int) ([]byte, bool) {
	switch of.form {
	case scaled:
		return c.appendDecimal(dst, text, of.size)
	case ownScale:
		return c.appendOwnScale(dst, text)
	case days, localTime, instant, timeOfDay, duration:
		n, err := strconv.ParseInt(view(text), 10, 64)
		if err != nil {
			return dst, false
		}
		return append(appendTime(append(dst, '"'), n, of.form, of.digits), '"'), true
	case point, geometry:
		return appendGeometry(dst, text, of.form == point)
	}
	content, ok := c.content(text)
	if !ok {
		return dst, false
	}
	switch of.form {
	case document:
		start := jsontext.SkipSpace(content, 0)
		end := jsontext.Skip(content, start, depth, &c.fault)
		if end < 0 || jsontext.SkipSpace(content, end) < len(content) {
			return dst, false
		}
		return append(dst, content[start:end]...), true
	case bitString:
		return appendBits(dst, content, of.size)
	}
	dst, ok = appendTimeText(append(dst, '"'), view(content), of.form)
	return append(dst, '"'), ok
}

// content returns the text in a valid JSON value if that is a string. It is valid until the next call.
func (c *converter) content(value []byte) (text []byte, ok bool) {
	if len(value) < 2 || value[0] != '"' {
		return nil, false
	}
	c.buffer = jsontext.AppendUnescaped(c.buffer[:0], value[1:len(value)-1])
	return c.buffer, true
}

func bytesOf(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }

func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
