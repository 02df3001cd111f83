package spec

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"leat/codecs"
	"leat/codecs/jsoncodec"
	"leat/internal/fault"
)

// maxBytes is the maximum length of a query spec.
const maxBytes = 1 << 20

// document is a JSON text as a tree of nodes with their positions.
type document struct {
	text []byte // nil if nobody has written the query, see Draft; the offsets of nodes then only order its problems
	root *Node
}

// Node is one value of a document. Names of an object's members need not be
// unique: the reader reports repetitions and keeps the first.
type Node struct {
	Kind      codecs.Kind // Null, Bool, Int, Float, String, Object or Array
	Value     codecs.Value
	Children  []*Node // members or elements, as written
	Parent    *Node
	Name      string // of a member
	index     int    // of an element
	start     int    // offset of the value
	nameStart int    // offset of the member's name, or of the value if it has none
	proxy     *Node  // the node of the text at which its problems are reported; nil if it is in the text itself
}

// Member returns the member of an object, nil if there is none. A member that is null counts as missing, because many
// programs write null for members that are not set.
func (n *Node) Member(name string) *Node {
	if m := n.written(name); m != nil && m.Kind != codecs.Null {
		return m
	}
	return nil
}

// given returns the members that are not null.
func (n *Node) given() []*Node {
	return slices.DeleteFunc(slices.Clone(n.Children), func(m *Node) bool { return m.Kind == codecs.Null })
}

// written returns the member of an object, even if it is null.
func (n *Node) written(name string) *Node {
	if n == nil || n.Kind != codecs.Object {
		return nil
	}
	for _, m := range n.Children {
		if m.Name == name {
			return m
		}
	}
	return nil
}

// Pointer returns the RFC 6901 pointer of n.
func (n *Node) Pointer() string {
	if n.proxy != nil {
		return n.proxy.Pointer()
	}
	if n.Parent == nil {
		return ""
	}
	token := strconv.Itoa(n.index)
	if n.Parent.Kind == codecs.Object {
		token = strings.NewReplacer("~", "~0", "/", "~1").Replace(n.Name)
	}
	return n.Parent.Pointer() + "/" + token
}

// position converts an offset to a line and a column in characters, both from 1.
func (d *document) position(offset int) (line, column int) {
	before := d.text[:min(offset, len(d.text))]
	lineStart := bytes.LastIndexByte(before, '\n') + 1
	return bytes.Count(before, []byte{'\n'}) + 1, utf8.RuneCount(before[lineStart:]) + 1
}

// excerpt returns the original text of n.
func (d *document) excerpt(n *Node) string {
	var raw json.RawMessage
	if err := json.NewDecoder(bytes.NewReader(d.text[n.start:])).Decode(&raw); err != nil {
		return "" // the document is valid
	}
	return string(raw)
}

// readDocument parses text strictly. After a syntax error the document has no root, and the only problem has its
// position. Repeated members are problems, too.
func readDocument(text []byte) (*document, *Reporter) {
	doc := &document{text: text}
	report := &Reporter{doc: doc}
	if len(text) > maxBytes {
		report.problems = tooLong()
		return doc, report
	}
	if err := jsoncodec.Valid(text); err != nil {
		problem := Problem{Message: err.Error(), Line: 1, Column: 1, Code: CodeInvalid, Kind: fault.Invalid}
		if syntax, ok := errors.AsType[*jsoncodec.SyntaxError](err); ok {
			problem.Line, problem.Column, problem.offset = syntax.Line, syntax.Column, syntax.Offset
		}
		if IsSQL(string(text)) {
			problem.Message = SQLAdvice
		}
		report.problems = Problems{problem}
		return doc, report
	}
	r := treeReader{Decoder: json.NewDecoder(bytes.NewReader(text)), text: text, report: report}
	r.UseNumber()
	doc.root = &Node{}
	r.value(doc.root)
	return doc, report
}

// tooLong returns the problem with a text of more than maxBytes.
func tooLong() Problems {
	return Problems{{
		Message: "the query spec is longer than " + strconv.Itoa(maxBytes) + " bytes",
		Line:    1, Column: 1, Code: CodeInvalid, Kind: fault.Invalid,
	}}
}

// ReadValue parses a JSON text. ok is false if it is not valid, or has a repeated member.
func ReadValue(text string) (v codecs.Value, ok bool) {
	doc, report := readDocument([]byte(text))
	if doc.root == nil || len(report.problems) > 0 {
		return v, false
	}
	switch doc.root.Kind {
	case codecs.Object:
		return codecs.ObjectValue(text), true
	case codecs.Array:
		return codecs.ArrayValue(text), true
	}
	return doc.root.Value, true
}

// treeReader builds the tree of text that is known to be valid JSON.
type treeReader struct {
	*json.Decoder
	text   []byte
	report *Reporter
}

// next returns the next token and its offset.
func (r *treeReader) next() (token json.Token, start int) {
	for start = int(r.InputOffset()); strings.IndexByte(" \t\r\n,:", r.text[start]) >= 0; {
		start++
	}
	token, _ = r.Token()
	return token, start
}

// value reads the next value into n, which has its name if it is a member.
func (r *treeReader) value(n *Node) {
	var token json.Token
	token, n.start = r.next()
	if n.Parent == nil || n.Parent.Kind == codecs.Array {
		n.nameStart = n.start
	}
	switch t := token.(type) {
	case json.Delim:
		n.Kind = codecs.Array
		if t == '{' {
			n.Kind = codecs.Object
		}
		r.children(n)
		return
	case string:
		n.Value = codecs.StringValue(t)
	case bool:
		n.Value = codecs.BoolValue(t)
	case json.Number:
		n.Value, _ = codecs.ParseNumber(string(t)) // in the same way as the record decoder
		n.Value = n.Value.Plain()
	default:
		n.Value = codecs.NullValue()
	}
	n.Kind = n.Value.Kind
}

// children reads the members or elements of n.
func (r *treeReader) children(n *Node) {
	names := make(map[string]bool)
	for r.More() {
		child := &Node{Parent: n, index: len(n.Children)}
		if n.Kind == codecs.Object {
			name, start := r.next()
			child.Name, child.nameStart = name.(string), start
		}
		r.value(child)
		if n.Kind == codecs.Object && names[child.Name] {
			r.report.AddName(child, fault.Invalid, CodeInvalid, "field %q is given twice", child.Name)
			continue
		}
		names[child.Name] = true
		n.Children = append(n.Children, child)
	}
	r.next() // the bracket at the end
}
