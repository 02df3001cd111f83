package source

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"leat/internal/fault"
	"leat/internal/suggest"
	"leat/log/bus"
)

// The limits of a spec.
const (
	MaxName    = 64   // bytes of the name of a source
	MaxTables  = 500  // of a source
	maxColumns = 1600 // in a list of columns
	maxSchemas = 500
	maxExcept  = 2000
	maxText    = 255 // bytes of any other string
)

// Spec is the parsed spec of a source.
type Spec struct {
	Name       string            `json:"name"`
	Kind       string            `json:"kind"`
	Connection string            `json:"connection"`
	Options    map[string]string `json:"options,omitempty"`
	Tables     []TableSpec       `json:"tables"`
	// Schemas are followed with all of their tables, but for those that match an element of Except.
	Schemas []string `json:"schemas,omitempty"`
	Except  []string `json:"except,omitempty"`
}

// TableSpec is an element of the member "tables".
type TableSpec struct {
	Table string `json:"table"`
	As    string `json:"as,omitempty"` // the part of the topic's name after the name of the source and a dot
	// See Table for these.
	Columns    []string `json:"columns,omitempty"`
	Exclude    []string `json:"exclude,omitempty"`
	InsertOnly bool     `json:"insert_only,omitempty"`
}

// table returns the table as its Kind sees it, under a name and without a topic.
func (t TableSpec) table(name string) Table {
	return Table{Name: name, Columns: t.Columns, Exclude: t.Exclude, InsertOnly: t.InsertOnly}
}

func (t TableSpec) same(other TableSpec) bool {
	return t.Table == other.Table && t.As == other.As && t.sameRows(other)
}

// sameRows reports whether two elements would give the same records for the same table.
func (t TableSpec) sameRows(other TableSpec) bool {
	return sameSet(t.Columns, other.Columns) && sameSet(t.Exclude, other.Exclude) && t.InsertOnly == other.InsertOnly
}

func sameSet(a, b []string) bool {
	return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}

// ValidName reports whether a source can have this name: [A-Za-z0-9_][A-Za-z0-9_-]*, of at most MaxName bytes.
func ValidName(name string) bool {
	return len(name) <= MaxName && bus.ValidTopic(name) && !strings.Contains(name, ".")
}

// Written returns the spec as a user would write it.
func (s *Spec) Written() json.RawMessage {
	out := fmt.Appendf(nil, `{"name":%s,%s:%s`, bus.EncodeDoc(s.Name), bus.EncodeDoc(s.Kind), bus.EncodeDoc(s.Connection))
	for _, name := range slices.Sorted(maps.Keys(s.Options)) {
		out = fmt.Appendf(out, ",%s:%s", bus.EncodeDoc(name), bus.EncodeDoc(s.Options[name]))
	}
	if s.Schemas != nil {
		out = fmt.Appendf(out, `,"schemas":%s`, bus.EncodeDoc(s.Schemas))
	}
	if s.Except != nil {
		out = fmt.Appendf(out, `,"except":%s`, bus.EncodeDoc(s.Except))
	}
	tables := make([]any, len(s.Tables))
	for i, t := range s.Tables {
		tables[i] = t
		if t.same(TableSpec{Table: t.Table}) {
			tables[i] = t.Table
		}
	}
	return fmt.Appendf(out, `,"tables":%s}`, bus.EncodeDoc(tables))
}

func (s *Spec) sameDatabase(other *Spec) bool {
	return s.Kind == other.Kind && s.Connection == other.Connection
}

// same reports whether two specs of a source differ at most in the order of their tables.
func (s *Spec) same(other *Spec) bool {
	return s.sameDatabase(other) && s.changedOption(other) == "" && s.sameTables(other) &&
		sameSet(s.Schemas, other.Schemas) && sameSet(s.Except, other.Except)
}

// changedOption returns an option in which two specs differ, or "" if there is none.
func (s *Spec) changedOption(other *Spec) string {
	for _, name := range slices.Concat(slices.Sorted(maps.Keys(s.Options)), slices.Sorted(maps.Keys(other.Options))) {
		if s.Options[name] != other.Options[name] {
			return name
		}
	}
	return ""
}

// sameTables reports whether two specs list the same tables, in any order.
func (s *Spec) sameTables(other *Spec) bool {
	return len(s.Tables) == len(other.Tables) &&
		!slices.ContainsFunc(s.Tables, func(t TableSpec) bool { return !slices.ContainsFunc(other.Tables, t.same) })
}

// Parse reads a spec. If name is not "", the spec has to have that name or none. The error is Invalid "invalid_source",
// with all problems.
func (m *Manager) Parse(body []byte, name string) (Spec, error) {
	p := specParser{spec: Spec{Name: name}}
	if members, ok := p.object(body, "", "the spec"); ok {
		p.parse(members, m.config.Kinds)
	}
	return p.spec, refusal(fault.Invalid, p.problems)
}

// specParser collects the problems of a spec. They never quote a value that may be an address with a password.
type specParser struct {
	spec     Spec
	problems []Problem
}

// member is a member of a JSON object.
type member struct {
	name  string
	value json.RawMessage
}

func (p *specParser) problem(pointer, format string, args ...any) {
	p.problems = append(p.problems, Problem{Pointer: pointer, Message: fmt.Sprintf(format, args...)})
}

// object returns the members of an object that are not null, in their order.
func (p *specParser) object(text []byte, pointer, what string) (members []member, ok bool) {
	if err := json.Unmarshal(text, new(json.RawMessage)); err != nil {
		p.problem(pointer, "%s is not JSON: %v", what, err)
		return nil, false
	}
	in, seen := json.NewDecoder(bytes.NewReader(text)), map[string]bool{}
	if first, _ := in.Token(); first != json.Delim('{') {
		p.problem(pointer, `%s has to be an object, such as {"name":"shop","postgres":"shop","tables":["orders"]}`, what)
		return nil, false
	}
	for in.More() { // the text is valid, so nothing below fails
		var m member
		token, _ := in.Token()
		m.name, _ = token.(string)
		_ = in.Decode(&m.value)
		if seen[m.name] {
			p.problem(pointerTo(pointer, m.name), "member %q is given twice", fault.Clip(m.name, 80))
			continue
		}
		seen[m.name] = true
		if string(m.value) != "null" {
			members = append(members, m)
		}
	}
	return members, true
}

func pointerTo(parent, name string) string {
	return parent + "/" + strings.NewReplacer("~", "~0", "/", "~1").Replace(fault.Clip(name, 80))
}

const noAddress = "%q has to be a name, not an address: addresses and passwords belong in the settings of the nodes, " +
	"as in --postgres shop=postgres://USER@HOST/DATABASE"

// text returns the value of a member that has to be a string. It returns "" after a problem.
func (p *specParser) text(m member, pointer string) (text string) {
	switch {
	case json.Unmarshal(m.value, &text) != nil || text == "":
		p.problem(pointer, "%q has to be a string that is not empty", m.name)
	case strings.Contains(text, "://") || strings.Contains(text, "password="):
		p.problem(pointer, noAddress, m.name)
	case len(text) > maxText || strings.ContainsRune(text, 0):
		p.problem(pointer, "%q can have up to %d bytes, and no character U+0000", m.name, maxText)
	default:
		return text
	}
	return ""
}

func (p *specParser) parse(members []member, kinds []Kind) {
	has := func(name string) bool {
		return slices.ContainsFunc(members, func(m member) bool { return m.name == name })
	}
	var kindNames, options []string
	for _, kind := range kinds {
		kindNames = append(kindNames, kind.Name())
		if p.spec.Kind != "" {
			continue
		}
		options = append(options, kind.Options()...)
		if has(kind.Name()) {
			p.spec.Kind, options = kind.Name(), kind.Options()
		}
	}
	for _, m := range members {
		pointer := pointerTo("", m.name)
		switch {
		case m.name == "name":
			p.name(p.text(m, pointer))
		case m.name == "tables":
			p.tables(m.value, has("schemas"))
		case m.name == "schemas":
			p.spec.Schemas = p.names(m, pointer, 1, maxSchemas)
		case m.name == "except":
			p.spec.Except = p.names(m, pointer, 0, maxExcept)
			if !has("schemas") {
				p.problem(pointer, `"except" leaves out tables of "schemas", which the spec does not have`)
			}
		case m.name == p.spec.Kind && m.name != "":
			if p.spec.Connection = p.text(m, pointer); p.spec.Connection != topicPart(p.spec.Connection) {
				p.problem(pointer, noAddress, m.name)
			}
		case slices.Contains(options, m.name):
			if p.spec.Options == nil {
				p.spec.Options = map[string]string{}
			}
			p.spec.Options[m.name] = p.text(m, pointer)
		case slices.Contains(kindNames, m.name):
			p.problem(pointer, "a source reads one database: remove %q or %q", m.name, p.spec.Kind)
		default:
			p.unknown(m.name, pointer,
				slices.Concat([]string{"name"}, kindNames, []string{"tables"}, options, []string{"schemas", "except"}))
		}
	}
	if p.spec.Name == "" && !has("name") {
		p.problem("/name", `the spec needs "name"; the names of the source's topics begin with it`)
	}
	if p.spec.Kind == "" {
		p.problem("", `the spec needs "%s", with the name of a connection`, strings.Join(kindNames, `" or "`))
	}
	if !has("tables") && !has("schemas") {
		p.problem("/tables", `the spec needs "tables", such as ["orders","sales.customers"], or "schemas", such as `+
			`["public"]`)
	}
}

func (p *specParser) unknown(name, pointer string, known []string) {
	p.problem(pointer, "unknown member %q%s", fault.Clip(name, 80), suggest.OneOf(name, known))
}

func (p *specParser) name(name string) {
	switch {
	case name == "":
	case !ValidName(name):
		p.problems = append(p.problems, invalidName(name))
	case p.spec.Name != "" && p.spec.Name != name:
		p.problem("/name", "the spec has the name %q, the address the name %q", name, p.spec.Name)
	default:
		p.spec.Name = name
	}
}

func invalidName(name string) Problem {
	return Problem{Pointer: "/name", Message: fmt.Sprintf(
		"%q is not a valid name of a source: it has up to %d letters, digits, _ and -, and does not begin with -",
		fault.Clip(name, 80), MaxName)}
}

// CheckName returns the error Invalid "invalid_source" unless a name is valid for a source.
func CheckName(name string) error {
	if ValidName(name) {
		return nil
	}
	return refusal(fault.Invalid, []Problem{invalidName(name)})
}

func (p *specParser) tables(value json.RawMessage, mayBeEmpty bool) {
	var elements []json.RawMessage
	if json.Unmarshal(value, &elements) != nil || len(elements) == 0 && !mayBeEmpty {
		p.problem("/tables", `"tables" has to be an array with at least one table, such as ["orders"]`)
		return
	}
	if len(elements) > MaxTables {
		p.problem("/tables", "a source can have up to %d tables, not %d: divide them among several sources", MaxTables,
			len(elements))
		return
	}
	for i, element := range elements {
		t := p.table(element, tablePointer(i))
		if t.Table != "" && slices.ContainsFunc(p.spec.Tables, func(other TableSpec) bool { return other.Table == t.Table }) {
			p.problem(tablePointer(i), "table %q is listed twice", t.Table)
		}
		p.spec.Tables = append(p.spec.Tables, t)
	}
}

func tablePointer(i int) string { return "/tables/" + strconv.Itoa(i) }

func (p *specParser) table(element json.RawMessage, pointer string) (t TableSpec) {
	const forms = `a table has to be a name, or an object such as {"table":"sales.orders","as":"orders"}`
	if element[0] == '"' {
		return TableSpec{Table: p.text(member{"table", element}, pointer)}
	}
	if element[0] != '{' {
		p.problem(pointer, forms)
		return t
	}
	members, _ := p.object(element, pointer, "a table")
	for _, m := range members {
		at := pointerTo(pointer, m.name)
		switch m.name {
		case "table":
			t.Table = p.text(m, at)
		case "as":
			if t.As = p.text(m, at); t.As != topicPart(t.As) {
				p.problem(at, `"as" becomes part of the name of a topic, so it can have only letters, digits, ., _ and -`)
			}
		case "columns":
			t.Columns = p.names(m, at, 1, maxColumns)
		case "exclude":
			t.Exclude = p.names(m, at, 0, maxColumns)
		case "insert_only":
			if json.Unmarshal(m.value, &t.InsertOnly) != nil {
				p.problem(at, `"insert_only" has to be true or false`)
			}
		default:
			p.unknown(m.name, at, []string{"table", "as", "columns", "exclude", "insert_only"})
		}
	}
	if t.Columns != nil && t.Exclude != nil {
		p.problem(pointer, `a table can have "columns" or "exclude", but not both`)
	}
	if !slices.ContainsFunc(members, func(m member) bool { return m.name == "table" }) {
		p.problem(pointer, forms)
	}
	return t
}

// names returns the value of a member that has to be an array of different names. It is nil if there are none.
func (p *specParser) names(m member, pointer string, least, most int) (names []string) {
	var elements []json.RawMessage
	if json.Unmarshal(m.value, &elements) != nil || len(elements) < least || len(elements) > most {
		p.problem(pointer, "%q has to be an array of %d to %d names", m.name, least, most)
		return nil
	}
	for i, element := range elements {
		at := pointer + "/" + strconv.Itoa(i)
		if element[0] != '"' {
			p.problem(at, "an element of %q has to be a name", m.name)
		} else if name := p.text(member{m.name, element}, at); slices.Contains(names, name) {
			p.problem(at, "%q is listed twice", name)
		} else if name != "" {
			names = append(names, name)
		}
	}
	return names
}

// topicPart replaces each character that the name of a topic cannot have by an underscore.
func topicPart(name string) string {
	return strings.Map(func(c rune) rune {
		if !bus.ValidTopic("a" + string(c)) {
			return '_'
		}
		return c
	}, name)
}

// refusal returns the error "invalid_source" with all problems, or nil if all of them are warnings.
func refusal(kind fault.Kind, problems []Problem) error {
	blocking := slices.DeleteFunc(slices.Clone(problems), func(p Problem) bool { return p.Warning })
	if len(blocking) == 0 {
		return nil
	}
	message := blocking[0].Message
	if more := len(blocking) - 1; more > 0 {
		message += fmt.Sprintf(` (and %d more in "problems")`, more)
	}
	return fault.New(kind, "invalid_source", "%s", message).
		With("pointer", blocking[0].Pointer).With("problems", append(blocking, warningsOf(problems)...))
}

// warningsOf returns the problems that are warnings. The result is not nil.
func warningsOf(problems []Problem) []Problem {
	return slices.DeleteFunc(append([]Problem{}, problems...), func(p Problem) bool { return !p.Warning })
}
