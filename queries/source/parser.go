package source

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"leat/internal/fault"
	"leat/internal/suggest"
)

// Parse reads a spec. If name is not "", the spec has to have that name or none. The error is Invalid "invalid_source",
// with all problems.
func (m *Manager) Parse(body []byte, name string) (Spec, error) {
	p := Parser{spec: Spec{Name: name}}
	if members, ok := p.Object(body, "", "the spec"); ok {
		p.members = members
		p.parse(m.Kinds)
	}
	return p.spec, Refusal(fault.Invalid, p.problems)
}

// Parser collects the problems of a spec. They never quote a value that may be an address with a password.
type Parser struct {
	spec     Spec
	kind     Kind
	members  []Member
	problems []Problem
}

// Member is a member of a JSON object.
type Member struct {
	Name  string
	Value json.RawMessage
}

// Problem adds a problem.
func (p *Parser) Problem(pointer, format string, args ...any) {
	p.problems = append(p.problems, Problem{Pointer: pointer, Message: fmt.Sprintf(format, args...)})
}

// Object returns the members of an object that are not null, in their order.
func (p *Parser) Object(text []byte, pointer, what string) (members []Member, ok bool) {
	if err := json.Unmarshal(text, new(json.RawMessage)); err != nil {
		p.Problem(pointer, "%s is not JSON: %v", what, err)
		return nil, false
	}
	in, seen := json.NewDecoder(bytes.NewReader(text)), map[string]bool{}
	if first, _ := in.Token(); first != json.Delim('{') {
		p.Problem(pointer, `%s has to be an object, such as {"name":"shop","postgres":"shop","tables":["orders"]}`, what)
		return nil, false
	}
	for in.More() { // the text is valid, so nothing below fails
		var m Member
		token, _ := in.Token()
		m.Name, _ = token.(string)
		_ = in.Decode(&m.Value)
		if seen[m.Name] {
			p.Problem(PointerTo(pointer, m.Name), "field %q is given twice", fault.Clip(m.Name, 80))
			continue
		}
		seen[m.Name] = true
		if string(m.Value) != "null" {
			members = append(members, m)
		}
	}
	return members, true
}

// PointerTo returns the JSON pointer to a member of an object.
func PointerTo(parent, name string) string {
	return parent + "/" + strings.NewReplacer("~", "~0", "/", "~1").Replace(fault.Clip(name, 80))
}

func (p *Parser) refuseAddress(m Member, pointer string) {
	p.Problem(pointer, "%q has to be a name, not an address: addresses and passwords belong in the settings of the "+
		"nodes, as in --%s shop=%s", m.Name, p.kind.Name, p.kind.Address)
}

// Text returns the value of a member that has to be a string. It returns "" after a problem.
func (p *Parser) Text(m Member, pointer string) (text string) {
	switch {
	case json.Unmarshal(m.Value, &text) != nil || text == "":
		p.Problem(pointer, "%q has to be a non-empty string", m.Name)
	case strings.Contains(text, "://") || strings.Contains(text, "password="):
		p.refuseAddress(m, pointer)
	case len(text) > maxText || strings.ContainsRune(text, 0):
		p.Problem(pointer, "%q can have up to %d bytes, and no character U+0000", m.Name, maxText)
	default:
		return text
	}
	return ""
}

// Alias returns the value of the field "as".
func (p *Parser) Alias(m Member, pointer string) string {
	alias := p.Text(m, pointer)
	if alias != TopicPart(alias) {
		p.Problem(pointer, `"as" becomes part of the name of a topic, so it can have only letters, digits, ., _ and -`)
	}
	return alias
}

// Has reports whether the spec has a member.
func (p *Parser) Has(name string) bool {
	return slices.ContainsFunc(p.members, func(m Member) bool { return m.Name == name })
}

// chooseKind sets p.kind to the kind that the spec names, or else to the one that its other members suggest.
func (p *Parser) chooseKind(kinds []Kind) {
	at := slices.IndexFunc(kinds, func(k Kind) bool { return p.Has(k.Name) })
	if at >= 0 {
		p.spec.Kind = kinds[at].Name
	} else {
		at = max(0, slices.IndexFunc(kinds, func(k Kind) bool { return slices.ContainsFunc(k.Members, p.Has) }))
	}
	p.kind = kinds[at]
	p.spec.Selection = p.kind.NewSelection()
}

func (p *Parser) parse(kinds []Kind) {
	if len(kinds) == 0 {
		p.Problem("", "this node has no kinds of sources")
		return
	}
	p.chooseKind(kinds)
	var kindNames []string
	for _, kind := range kinds {
		kindNames = append(kindNames, kind.Name)
	}
	for _, m := range p.members {
		pointer := PointerTo("", m.Name)
		switch {
		case m.Name == "name":
			p.name(p.Text(m, pointer))
		case m.Name == p.kind.Name:
			if p.spec.Connection = p.Text(m, pointer); p.spec.Connection != TopicPart(p.spec.Connection) {
				p.refuseAddress(m, pointer)
			}
		case slices.Contains(p.kind.Members, m.Name):
			p.spec.Selection.ParseMember(p, m, pointer)
		case slices.Contains(kindNames, m.Name):
			p.Problem(pointer, "a source reads one system: remove %q or %q", m.Name, p.spec.Kind)
		case p.spec.Kind == "":
			p.Unknown(m.Name, pointer, slices.Concat([]string{"name"}, kindNames, p.kind.Members))
		default:
			p.Unknown(m.Name, pointer, slices.Concat([]string{"name", p.spec.Kind}, p.kind.Members))
		}
	}
	if p.spec.Name == "" && !p.Has("name") {
		p.Problem("/name", `the spec needs "name"; the names of the source's topics begin with it`)
	}
	if p.spec.Kind == "" {
		p.Problem("", `the spec needs "%s", with the name of a connection`, strings.Join(kindNames, `" or "`))
	}
	p.spec.Selection.Finish(p)
}

// Unknown adds the problem of an unknown member.
func (p *Parser) Unknown(name, pointer string, known []string) {
	p.Problem(pointer, "unknown field %q%s", fault.Clip(name, 80), suggest.OneOf(name, known))
}

func (p *Parser) name(name string) {
	switch {
	case name == "":
	case !ValidName(name):
		p.problems = append(p.problems, invalidName(name))
	case p.spec.Name != "" && p.spec.Name != name:
		p.Problem("/name", "the name in the spec (%q) differs from the name in the URL (%q)", name, p.spec.Name)
	default:
		p.spec.Name = name
	}
}

// Names returns the value of a member that has to be an array of different names. It is nil if there are none.
func (p *Parser) Names(m Member, pointer string, least, most int) (names []string) {
	var elements []json.RawMessage
	if json.Unmarshal(m.Value, &elements) != nil || len(elements) < least || len(elements) > most {
		p.Problem(pointer, "%q has to be an array of %d to %d names", m.Name, least, most)
		return nil
	}
	for i, element := range elements {
		at := pointer + "/" + strconv.Itoa(i)
		if element[0] != '"' {
			p.Problem(at, "an element of %q has to be a name", m.Name)
		} else if name := p.Text(Member{m.Name, element}, at); slices.Contains(names, name) {
			p.Problem(at, "%q is listed twice", name)
		} else if name != "" {
			names = append(names, name)
		}
	}
	return names
}
