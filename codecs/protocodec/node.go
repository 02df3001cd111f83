package protocodec

import (
	"sync"

	"google.golang.org/protobuf/reflect/protoreflect"

	"leat/codecs"
	"leat/codecs/internal/datum"
)

// special says how messages of a well-known type of google.protobuf are represented, if not as objects with their
// fields.
type special uint8

const (
	general   special = iota
	timestamp         // milliseconds since 1970
	duration          // milliseconds
	wrapper           // the value in the wrapper
	object            // Struct: an object with any members
	anyValue          // Value: any JSON value
	list              // ListValue: an array of any values
)

// message describes a message type or the entry type of a map. The types of recursive schemas form cycles. Immutable
// after it has been built.
type message struct {
	name       string
	fields     []field // in the order of their declaration
	special    special
	byName     map[string]int // index of a field by its name
	byJSONName map[string]int
	byNumber   map[uint32]int
	dense      []int16 // index of a field by its number, or -1; nil if there are large numbers
	oneofs     int
	// fill is the number of bytes by which a message reduces the limit for default values: the text of its defaults,
	// and a few bytes for each field.
	fill int
	// needs is true if the type, or a type inside it, has required fields.
	needs bool
	any   *anyTypes // nil unless the type is google.protobuf.Any
	// lacked has further members for the text of each message, each after a comma. See Message.Uniform.
	lacked []byte

	// These are for the encoder.
	crossed  bool        // the JSON name of a field is the name of another
	ordered  []int32     // the indexes of the fields in the order of their numbers
	required []int32     // the indexes of the required fields
	hints    datum.Hints // for the names of the fields
	choices  int         // number of oneofs, except the synthetic oneofs of optional fields
}

// field describes a field of a message, or the key or value of a map.
type field struct {
	name     string
	key      []byte // the name as JSON text, with a colon
	number   uint32
	rank     uint32 // its index in message.ordered
	kind     protoreflect.Kind
	wire     wireType
	list     bool // a repeated field that is not a map
	isMap    bool // a map; msg is the type of its entries
	packed   bool // the encoder packs the values of the list
	required bool
	explicit bool // it has presence: an unset field differs from one with the default value
	oneof    int  // index of its oneof, or -1
	enum     *enum
	msg      *message
	absent   codecs.Value  // the cell for an unset field
	unset    codecs.Detail // the detail of absent
	text     []byte        // absent as JSON text; nil if unset fields are left out

	extension bool
	sparse    bool // the text of a message leaves it out if it equals text, see Message.Uniform
}

// enum describes an enum type. If a number has several names, the first one is used.
type enum struct {
	name    string
	names   map[int32]string
	numbers map[string]int32
	listed  []string
	cells   codecs.Enum // the first name of each number
	closed  bool
	isNull  bool // google.protobuf.NullValue
}

// isMessage reports whether the values of f are messages or groups.
func (f *field) isMessage() bool { return f.msg != nil && !f.isMap }

// packable reports whether f is a list whose values may be packed.
func (f *field) packable() bool { return f.list && f.wire != wireBytes && f.wire != wireGroup }

// find returns the index of the field with a number, or -1.
func (m *message) find(number uint32) int {
	if m.dense != nil {
		if int(number) < len(m.dense) {
			return int(m.dense[number])
		}
		return -1
	}
	if i, ok := m.byNumber[number]; ok {
		return i
	}
	return -1
}

// builder creates the message types of a schema, and the programs that only validate their messages, each of them once.
// So the memory for a schema is in proportion to its text, even if many messages contain the same large one and there
// are records of all of them. Safe for concurrent use.
type builder struct {
	mu       sync.Mutex
	messages map[protoreflect.FullName]*message
	enums    map[protoreflect.FullName]*enum
	programs map[*message]*program
	types    types
	made     []*message // created by the current call of message

	expansion    Expansion
	declarations func() *declarations
}

func newBuilder() *builder {
	return &builder{messages: map[protoreflect.FullName]*message{}, enums: map[protoreflect.FullName]*enum{},
		programs: map[*message]*program{}, types: types{}}
}

// message returns the type for d, with all types inside it.
func (b *builder) message(d protoreflect.MessageDescriptor) *Message {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.made = b.made[:0]
	root := b.build(d)
	unpacked := b.buildContents()
	users := map[*message][]*message{}
	var needy []*message
	for _, m := range b.made {
		for k := range m.fields {
			f := &m.fields[k]
			m.needs = m.needs || f.required || f.msg != nil && f.msg.needs
			if f.msg != nil {
				users[f.msg] = append(users[f.msg], m)
			}
		}
		if m.needs {
			needy = append(needy, m)
		}
	}
	for ; len(needy) > 0; needy = needy[1:] {
		for _, user := range users[needy[0]] {
			if !user.needs {
				user.needs = true
				needy = append(needy, user)
			}
		}
	}
	if unpacked != nil {
		b.setContents(unpacked)
	}
	return &Message{descriptor: d, root: root, built: b}
}

func (b *builder) build(d protoreflect.MessageDescriptor) *message {
	if m := b.messages[d.FullName()]; m != nil {
		return m
	}
	m := &message{
		name: string(d.FullName()), byJSONName: map[string]int{}, special: specialOf(d), oneofs: d.Oneofs().Len(),
	}
	b.messages[d.FullName()] = m
	b.made = append(b.made, m)
	fields := d.Fields()
	for i := range fields.Len() {
		fd := fields.Get(i)
		f := b.field(fd, d.IsMapEntry())
		m.fields = append(m.fields, f)
		if fd.TextName() != f.name { // of a group, the name of its type
			m.byJSONName[fd.TextName()] = i
		}
		m.byJSONName[fd.JSONName()] = i
		m.fill += fillPerField + len(f.text)
		if f.text != nil {
			m.fill += len(f.key)
		}
	}
	b.addExtensions(m, d)
	if m.name == anyName && d.ParentFile().Path() == standardPrefix+"any.proto" {
		m.any = &anyTypes{built: b}
	}
	m.index()
	return m
}

// index sets the indexes of the fields by name and number.
func (m *message) index() {
	m.byName, m.byNumber, m.dense = map[string]int{}, map[uint32]int{}, nil
	m.order()
	highest := uint32(0)
	for i := range m.fields {
		m.byName[m.fields[i].name], m.byNumber[m.fields[i].number] = i, i
		highest = max(highest, m.fields[i].number)
		if other, known := m.byJSONName[m.fields[i].name]; known && other != i {
			m.crossed = true
		}
	}
	if highest <= 4096 && len(m.fields) < 1<<15 {
		m.dense = make([]int16, highest+1)
		for i := range m.dense {
			m.dense[i] = -1
		}
		for i := range m.fields {
			m.dense[m.fields[i].number] = int16(i)
		}
	}
}

func specialOf(d protoreflect.MessageDescriptor) special {
	if d.ParentFile().Package() != "google.protobuf" || d.Parent() != protoreflect.Descriptor(d.ParentFile()) {
		return general
	}
	switch d.Name() {
	case "Timestamp":
		return timestamp
	case "Duration":
		return duration
	case "Struct":
		return object
	case "Value":
		return anyValue
	case "ListValue":
		return list
	case "DoubleValue", "FloatValue", "Int64Value", "UInt64Value", "Int32Value", "UInt32Value", "BoolValue", "StringValue",
		"BytesValue":
		return wrapper
	}
	return general
}

func (b *builder) field(fd protoreflect.FieldDescriptor, ofEntry bool) field {
	f := field{
		name: string(fd.Name()), number: uint32(fd.Number()), kind: fd.Kind(), wire: wireOf(fd.Kind()), list: fd.IsList(),
		isMap: fd.IsMap(), packed: fd.IsPacked(), required: fd.Cardinality() == protoreflect.Required,
		explicit: fd.HasPresence(), oneof: -1,
	}
	f.key = append(codecs.AppendJSONString(nil, f.name), ':')
	if o := fd.ContainingOneof(); o != nil && !o.IsSynthetic() {
		f.oneof = o.Index()
	}
	if e := fd.Enum(); e != nil {
		f.enum = b.enum(e)
	}
	if d := fd.Message(); d != nil {
		f.msg = b.build(d)
	}
	switch {
	case f.list:
		f.absent = codecs.ArrayValue("[]")
	case f.isMap:
		f.absent = codecs.ObjectValue("{}")
	case f.msg != nil:
	case ofEntry || !f.explicit || fd.HasDefault():
		f.absent = f.defaultOf(fd)
	}
	if f.absent.Kind != codecs.Missing {
		f.text = codecs.AppendJSON(nil, f.absent)
	}
	if !ofEntry {
		f.unset = f.unsetDetail()
	}
	return f
}

// defaultOf returns the cell for the default value.
func (f *field) defaultOf(fd protoreflect.FieldDescriptor) codecs.Value {
	v := fd.Default()
	switch f.kind {
	case protoreflect.BoolKind:
		return codecs.BoolValue(v.Bool())
	case protoreflect.EnumKind:
		return f.enum.cell(int32(v.Enum()))
	case protoreflect.FloatKind, protoreflect.DoubleKind:
		return codecs.FloatValue(v.Float())
	case protoreflect.StringKind:
		return codecs.StringValue(v.String())
	case protoreflect.BytesKind:
		return codecs.BytesValue(string(v.Bytes()))
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind, protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		return codecs.UintValue(v.Uint())
	}
	return codecs.IntValue(v.Int())
}

func (b *builder) enum(d protoreflect.EnumDescriptor) *enum {
	if e := b.enums[d.FullName()]; e != nil {
		return e
	}
	e := &enum{
		name: string(d.FullName()), names: map[int32]string{}, numbers: map[string]int32{},
		closed: d.IsClosed(), isNull: d.FullName() == "google.protobuf.NullValue",
	}
	b.enums[d.FullName()] = e
	values := d.Values()
	for i := range values.Len() {
		v := values.Get(i)
		e.add(string(v.Name()), int32(v.Number()))
	}
	return e
}

func (e *enum) add(name string, number int32) {
	if _, known := e.names[number]; !known {
		e.names[number] = name
		e.cells.Symbols, e.cells.Numbers = append(e.cells.Symbols, name), append(e.cells.Numbers, number)
	}
	e.numbers[name] = number
	e.listed = append(e.listed, name)
}

// cell returns the cell for a number: its name, or the number itself if it has no name.
func (e *enum) cell(number int32) codecs.Value {
	if e.isNull {
		return codecs.NullValue()
	}
	if name, ok := e.names[number]; ok {
		return codecs.StringValue(name)
	}
	return codecs.IntValue(int64(number))
}
