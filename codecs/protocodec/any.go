package protocodec

import (
	"maps"
	"slices"
	"strings"

	"leat/codecs"
	"leat/codecs/internal/asked"
	"leat/codecs/internal/datum"
)

// A google.protobuf.Any is an object with type_url and value. With Unpacked, it also has the fields of the packed
// message, provided that the schema has its type and that value is valid. The encoder ignores these further members, so
// the packed bytes pass through a query unchanged.

const (
	anyName   = "google.protobuf.Any"
	emptyName = "google.protobuf.Empty"
	// The indexes of the fields of an Any.
	anyURL, anyBytes = 0, 1
	// wellKnownMember has the content of an Any if that is not an object with fields, such as a Timestamp.
	wellKnownMember = "@value"
	// maxAnyDepth limits the levels of Any that are unpacked. Each level repeats the bytes of those inside it.
	maxAnyDepth = 8
)

// anyTypes has the types that an Any can contain.
type anyTypes struct {
	built    *builder
	contents map[string]*content // by full name; nil unless the expansion is Unpacked
}

// content is a type in an Any.
type content struct {
	msg   *message // its fields type_url and value have the prefix @
	check *program
}

// isWellKnown reports whether ProtoJSON puts a message of type t into the field "value" of an Any.
func (t *message) isWellKnown() bool { return t.special != general || t.any != nil }

func typeNameOf(url string) string { return url[strings.LastIndexByte(url, '/')+1:] }

// buildContents builds all types of the schema if Any has just been built and has to be unpacked. It then returns the
// argument for setContents, and otherwise nil.
func (b *builder) buildContents() *anyTypes {
	m := b.messages[anyName]
	if b.expansion != Unpacked || m == nil || m.any == nil || m.any.contents != nil {
		return nil
	}
	for _, d := range b.declarations().messages {
		b.build(d)
	}
	return m.any
}

// setContents fills a.contents. All types of the schema must be complete.
func (b *builder) setContents(a *anyTypes) {
	a.contents = map[string]*content{}
	c := compiler{programs: b.programs}
	for name, d := range b.declarations().messages {
		m := b.messages[d.FullName()]
		a.contents[name] = &content{msg: m.besideAny(), check: c.compile(m, nil)}
	}
}

// besideAny returns t with names that do not clash with the fields of an Any.
func (t *message) besideAny() *message {
	if t.isWellKnown() {
		return t
	}
	renamed := *t
	renamed.fields = slices.Clone(t.fields)
	for _, name := range []string{"type_url", "value"} {
		if place, clashes := t.byName[name]; clashes {
			renamed.fields[place].rename("@" + name)
		}
	}
	renamed.index()
	return &renamed
}

// unpacked makes t the type of the Any m: a union of its own fields and those of each content.
func (all types) unpacked(t *codecs.Type, m *message) {
	objectOf := func(fields ...codecs.TypeField) *codecs.Type {
		return &codecs.Type{Kinds: codecs.Kinds(codecs.Object), Fields: fields}
	}
	names := slices.Sorted(maps.Keys(m.any.contents))
	t.Branches = make([]*codecs.Type, 1+len(names)) // recursive types copy t before it is complete
	url, bytes := &m.fields[anyURL], &m.fields[anyBytes]
	t.Branches[0] = objectOf(
		codecs.TypeField{Name: url.name, Type: all.one(url)}, codecs.TypeField{Name: bytes.name, Type: all.one(bytes)})
	for i, name := range names {
		inside := m.any.contents[name].msg
		branch := all.message(inside)
		if inside.isWellKnown() {
			branch = objectOf(codecs.TypeField{Name: wellKnownMember, Type: branch})
		}
		t.Branches[1+i] = branch
	}
}

// unpacks reports whether t is an Any whose content is decoded.
func (t *message) unpacks() bool { return t.any != nil && t.any.contents != nil }

// unpack returns the type and the bytes of the message in the Any t, whose scan begins at base. The type is nil if it
// is unknown, or if the bytes are invalid. Neither makes the record invalid.
func (m *machine) unpack(t *message, base int) (inside *message, piece int32) {
	url := m.heads[base+anyURL].first
	if url < 0 || m.anyDepth == maxAnyDepth {
		return nil, -1
	}
	c := t.any.contents[typeNameOf(m.scalarCell(&t.fields[anyURL], m.occurrences[url]).Str)]
	if c == nil {
		return nil, -1
	}
	piece = m.heads[base+anyBytes].first
	if piece < 0 {
		return c.msg, -1
	}
	o := m.occurrences[piece]
	validator := machine{fill: fillPerRecord + fillPerByte*int(o.to-o.from), ignored: m.ignored}
	if validator.run(c.check, m.record[:o.to], int(o.from), 0, 1) < 0 {
		return nil, -1
	}
	m.ignored = validator.ignored
	return c.msg, piece
}

// evaluateContent sets the requested cells of the message in an Any.
func (m *machine) evaluateContent(w *asked.Tree, t *message, base int) {
	inside, piece := m.unpack(t, base)
	if inside == nil {
		return
	}
	m.anyDepth++
	if !inside.isWellKnown() {
		m.evaluateInside(w, inside, piece)
	} else if whole := w.Member(wellKnownMember); whole != nil {
		m.evaluate(whole, inside, piece)
	}
	m.anyDepth--
}

// contentText appends the members for the message in an Any to the open object of the Any.
func (m *machine) contentText(t *message, base int) {
	inside, piece := m.unpack(t, base)
	if inside == nil {
		return
	}
	if inside.isWellKnown() {
		m.arena = append(m.arena, `,"`+wellKnownMember+`":`...)
	}
	from := len(m.arena)
	m.anyDepth++
	m.messageText(inside, piece)
	m.anyDepth--
	switch {
	case inside.isWellKnown():
	case len(m.arena)-from == len("{}"):
		m.arena = m.arena[:from]
	default: // remove the braces
		m.arena[from] = ','
		m.arena = m.arena[:len(m.arena)-1]
	}
}

// appendAny appends the fields of an Any, which is given as the decoder writes it, or with "@type" as in ProtoJSON.
func (w *writer) appendAny(dst []byte, t *message, object datum.Node) ([]byte, *codecs.MemberError) {
	typed, value := w.member(object, "@type"), w.member(object, "value")
	if typed == datum.None {
		url := w.member(object, "type_url")
		return w.appendMembers(dst, t, object, func(at datum.Node) bool {
			return at == url || at == value || url == datum.None || value == datum.None
		})
	}
	url := w.row.Datum(typed)
	d := t.any.built.declarations().messages[typeNameOf(url.Value.Str)]
	if d == nil {
		return nil, wrong("the schema and its imports have no message for the type %s", codecs.AppendJSON(nil, url.Value))
	}
	inside := t.any.built.message(d).root
	wrapped := inside.isWellKnown() || value != datum.None && (inside.isFieldMask() || inside.name == emptyName)
	if wrapped && (w.row.Len(object) != 2 || value == datum.None) {
		return nil, wrong(`an Any with a %s has only the fields "@type" and "value"`, inside.name)
	}
	if err := w.enter(1); err != nil {
		return nil, err
	}
	dst, err := w.appendSingle(dst, &t.fields[anyURL], url)
	if err != nil {
		return nil, err
	}
	from := len(dst)
	dst, length := w.lengths.begin(dst, &t.fields[anyBytes])
	if wrapped {
		dst, err = w.appendMessage(dst, inside, w.row.Datum(value))
	} else {
		dst, err = w.appendMembers(dst, inside, object, func(at datum.Node) bool { return at != typed })
	}
	if err != nil {
		return nil, err
	}
	w.lengths.end(dst, length)
	w.depth--
	if len(dst) == from+2 { // only a tag and the length 0
		dst = dst[:from]
	}
	return dst, nil
}

// member returns the first member of an object with a name, or None.
func (w *writer) member(object datum.Node, name string) datum.Node {
	at := w.row.First(object)
	for at != datum.None && w.row.Name(at) != name {
		at = w.row.Next(at)
	}
	return at
}
