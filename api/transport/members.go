package transport

import "leat/internal/fault"

// Members describes the members of a JSON body. Each may be missing or null unless it is required.
type Members []Member

// Member is a member of a body.
type Member struct {
	name     string
	kind     Kind
	elements Members // of a List or a Nested
	orFalse  bool    // the value may also be false
	// code and message are the error if the member is missing, null or an empty text. Without a code it is optional.
	code, message string
	unless        string // another member that makes this one optional
}

// Kind is the type of a member's value.
type Kind uint8

// The kinds of members.
const (
	Text Kind = iota
	Whole
	Truth
	List   // of objects
	Texts  // an array of strings
	Nested // an object
	Wholes // an array of whole numbers
)

func (k Kind) String() string {
	return [...]string{
		"a string", "a whole number", "true or false", "an array of objects", "an array of strings", "an object",
		"an array of whole numbers",
	}[k]
}

// Optional describes a member that may be missing.
func Optional(name string, kind Kind) Member { return Member{name: name, kind: kind} }

// Required describes a member without which the request is refused with this code and message.
func Required(name string, kind Kind, code, message string) Member {
	return Member{name: name, kind: kind, code: code, message: message}
}

// OrFalse returns the description of a member whose value may also be false.
func (m Member) OrFalse() Member {
	m.orFalse = true
	return m
}

// Of returns the description of a Nested with its members, or of a List with those of its elements.
func (m Member) Of(elements ...Member) Member {
	m.elements = elements
	return m
}

// Unless returns the description of a member that is only required if another one is missing or null.
func (m Member) Unless(other string) Member {
	m.unless = other
	return m
}

func (m Members) names() []string {
	names := make([]string, len(m))
	for i := range m {
		names[i] = m[i].name
	}
	return names
}

// required returns an error if the object, or an element of its lists, lacks a required member.
func (m Members) required(o *Object) error {
	for i := range m {
		value := o.values[m[i].name]
		isExcused := m[i].unless != "" && o.HasValue(m[i].unless)
		if m[i].code != "" && !isExcused && (value == nil || value == "") {
			return fault.New(fault.Invalid, m[i].code, "%s", m[i].message).With("pointer", o.pointer+"/"+m[i].name)
		}
		for _, element := range o.List(m[i].name) {
			if err := m[i].elements.required(element); err != nil {
				return err
			}
		}
	}
	return nil
}

// JSONSchema returns the schema of the body.
func (m Members) JSONSchema() map[string]any {
	properties, required := make(map[string]any), []any{}
	for i := range m {
		types := [...]string{"string", "integer", "boolean", "array", "array", "", "array"}
		schema := map[string]any{"type": types[m[i].kind]}
		switch m[i].kind {
		case List:
			schema["items"] = m[i].elements.JSONSchema()
		case Texts:
			schema["items"] = map[string]any{"type": "string"}
		case Wholes:
			schema["items"] = map[string]any{"type": "integer"}
		case Nested:
			schema = m[i].elements.JSONSchema()
		}
		if m[i].orFalse {
			schema = map[string]any{"anyOf": []any{schema, map[string]any{"type": "boolean", "enum": []any{false}}}}
		}
		if m[i].code == "" || m[i].unless != "" {
			schema = map[string]any{"anyOf": []any{schema, map[string]any{"type": "null"}}}
		} else {
			required = append(required, m[i].name)
		}
		properties[m[i].name] = schema
	}
	schema := map[string]any{"type": "object", "properties": properties}
	if len(required) > 0 {
		schema["required"] = required
	}
	return schema
}
