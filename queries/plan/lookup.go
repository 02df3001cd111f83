package plan

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"leat/codecs"
	"leat/codecs/jsoncodec"
	"leat/internal/fault"
	"leat/operators"
	"leat/operators/tables"
	"leat/queries/expr"
	"leat/queries/relation"
	"leat/queries/spec"
)

// lookupKind adds values of key-value namespaces to the rows. The key of each lookup is an expression over the rows
// before it. Later expressions read the rows after it.
var lookupKind = kind{
	Step: spec.Step{
		Member: spec.Member{
			Name: "lookup", About: "adds [values of the key-value store](joins.md#lookups) to each row",
			Value: `{ "kv": "${}", "key": "${}", "as": "${}" }`, Item: `{ "kv": "${}", "key": "${}", "as": "${}" }`,
			Inside: []spec.Member{
				{Name: "kv", About: "the namespace", Value: `"${}"`, Offers: []string{"@namespaces"}},
				{Name: "key", About: "of the value: a field or expression", Value: `"${}"`, Offers: []string{"@expression"}},
				{Name: "as", About: "member that the row gets", Value: `"${}"`},
				{Name: "type", About: "whether rows without a value stay", Value: `"${left}"`, Offers: []string{"inner", "left"}},
			},
		},
		Read: func(r *spec.Reader, q *spec.Query, n *spec.Node) any { return readLookups(r, q, n) },
	},
	lower: func(q *Query, read any) {
		for _, l := range read.([]lookup) {
			q.apply(relation.Lookup{As: relation.NewColumn(l.as)})
		}
	},
	bind: func(b *binder, read any) {
		list, _ := read.([]lookup)
		for i := range list {
			l := &list[i]
			if slices.ContainsFunc(list[:i], func(before lookup) bool { return l.as != "" && before.as == l.as }) {
				b.Invalid(l.at.Member("as"), "two lookups add a member %q", l.as)
				continue
			}
			b.lookup(l, i+1)
		}
	},
}

// lookup is the member "lookup", or an element of its list.
type lookup struct {
	kv   string // the namespace
	key  string // an expression over the rows before it
	as   string // the member that rows gain
	left bool   // keep rows without a value
	at   *spec.Node
}

const maxLookups = 16

func readLookups(r *spec.Reader, q *spec.Query, n *spec.Node) (list []lookup) {
	elements := []*spec.Node{n}
	if n.Kind == codecs.Array {
		elements = n.Children
	}
	if len(elements) > maxLookups {
		r.Invalid(n, `"lookup" has %d elements, more than %d`, len(elements), maxLookups)
		return nil
	}
	for _, element := range elements {
		if l, ok := readLookup(r, element); ok {
			list = append(list, l)
			if l.kv != "" {
				q.Namespaces = append(q.Namespaces, l.kv)
			}
			if l.as != "" {
				q.Added = append(q.Added, spec.Field{Text: l.as, At: element})
			}
		}
	}
	return list
}

// readLookup reads {"kv", "key", "as", "type"}; ok is false if it is no object.
func readLookup(r *spec.Reader, n *spec.Node) (l lookup, ok bool) {
	const form = `like {"kv": "airports", "key": "origin", "as": "airport"}`
	if !r.Object(n, `"lookup" is an object `+form+` or a list of these`, "kv", "key", "as", "type") {
		return l, false
	}
	l.at = n
	for _, m := range []struct {
		name string
		into *string
	}{{"kv", &l.kv}, {"key", &l.key}, {"as", &l.as}} {
		at := n.Member(m.name)
		if at == nil {
			r.Invalid(n, `member "%s" is missing in "lookup", which is %s`, m.name, form)
			continue
		}
		*m.into, _ = r.Text(at)
	}
	if at := n.Member("kv"); at != nil && at.Kind == codecs.String {
		r.NameOf(at, "namespace", spec.MaxTopicName)
	}
	if as := n.Member("as"); as != nil && as.Kind == codecs.String && l.as == "" {
		r.Invalid(as, `"as" is the name of the member that rows gain: it is empty`)
	}
	if at := n.Member("type"); at != nil {
		if text, ok := r.Text(at); ok && text != "inner" && text != "left" {
			r.Invalid(at, `"type" of a lookup is "inner" or "left", not %q`, text)
		} else {
			l.left = text == "left"
		}
	}
	return l, true
}

func (b *binder) lookup(l *lookup, number int) {
	bound := &Lookup{KV: l.kv, As: l.as, Left: l.left, number: number}
	bound.memberFields = memberFields{added: b.added, prefix: "lookup " + l.as}
	b.bound.steps, b.bound.lookups = append(b.bound.steps, bound), append(b.bound.lookups, bound)
	if b.spec.Rows.OverTables() {
		bound.identity = b.identity()
	}
	if l.key != "" {
		bound.key = b.expr(l.at.Member("key"), l.key, b.rows)
	} else if key := l.at.Member("key"); key != nil && key.Kind == codecs.String {
		b.Invalid(key, `"key" is an expression, and it is empty`)
	}
	if t := bound.key; t != nil && t.Kinds().Excludes(expr.KindText|expr.KindNumber|expr.KindBool) {
		b.Invalid(l.at.Member("key"), "a key is a string, a number or a bool, and this is %s", t.Kinds())
	}
	if l.as != "" {
		b.newMember(l.at.Member("as"), l.as)
		b.rows = &extendedScope{Scope: b.rows, name: l.as, fields: &bound.memberFields}
	}
}

// newMember reports a problem at n if the rows already have a member of that name.
func (b *binder) newMember(n *spec.Node, name string) {
	if b.spec.FiltersLeft() && name != "left" {
		b.newField(n, 0, name)
		return
	}
	if b.spec.Join != nil {
		if slices.Contains(append(b.spec.VisibleSides(), windowStart, windowEnd), name) {
			b.Add(n, fault.Unprocessable, spec.CodeInvalid,
				"the joined row has a member %q of its own: take another name", name)
		}
		return
	}
	for i := range b.sources {
		b.newField(n, i, name)
	}
}

// newField reports a problem at n if the schema of a source has a field of that name.
func (b *binder) newField(n *spec.Node, source int, name string) {
	format := b.sources[source].Format
	if format == nil {
		return
	}
	t, err := format.TypeAt(codecs.NewPath(codecs.Step{Member: name}))
	if err == nil && t.Possible() != codecs.AnyKind {
		b.Add(n, fault.Unprocessable, spec.CodeInvalid,
			"the records of topic %q have a field %q of their own: take another name", b.spec.Sources[source].Topic, name)
	}
}

// Lookup adds the value of a key in a key-value namespace to each row.
type Lookup struct {
	KV   string
	As   string
	Left bool // keep rows without a value

	memberFields
	key      *expr.Expr // over the rows before the lookup
	number   int        // from 1
	identity []int      // columns that tell rows of tables apart; nil for streams
}

func (p *Lookup) build(b *building) error {
	c := operators.LookupConfig{Key: b.layout.value(p.key), Inner: !p.Left, Columns: b.layout.all(p.columns)}
	cached := lookupBytes / len(b.plan.Lookups) / (b.total + 1)
	for range b.total + 1 {
		c.Tables = append(c.Tables, newLookupTable(p, b.values, cached))
	}
	if !b.stage.Tables {
		b.add("lookup", p.title(), operators.NewLookup(c))
		return nil
	}
	b.add("lookup", p.title(), tables.NewLookup(c, b.layout.all(p.identity), b.stage.bound.unnests))
	b.Endless = append(b.Endless, b.last)
	return nil
}

func (p *Lookup) text(*stage) []string { return []string{"look up " + p.title()} }

func (p *Lookup) kind() string {
	if p.Left {
		return "left"
	}
	return "inner"
}

func (p *Lookup) title() string {
	return fmt.Sprintf("%s in kv %s as %s, %s", p.key.String(), p.KV, memberText(p.As), p.kind())
}

func (p *Lookup) nodes(*stage) []planNode {
	id := "lookup"
	if p.number > 1 {
		id += fmt.Sprint(p.number)
	}
	fields := make([]string, len(p.paths))
	for i, path := range p.paths {
		fields[i] = inSide(p.As, path).String()
	}
	return []planNode{{ID: id, Kind: "lookup", Text: p.title(), Detail: map[string]any{
		"kv": p.KV, "key": p.key.String(), "as": p.As, "type": p.kind(), "fields": fields,
	}}}
}

// lookupBytes is the approximate memory limit of a query for cached values, without those used by current batches.
const lookupBytes = 32 << 20

// KeyValues are the key-value namespaces that lookups read.
type KeyValues interface {
	// Value returns the value of a key, which must not be modified. version is different for every value that the key
	// ever had, and 0 if the key does not exist or has expired.
	Value(namespace, key string) (value []byte, version uint64, err error)
}

// lookupTable reads and decodes values, and caches them by their versions.
type lookupTable struct {
	values    KeyValues
	namespace string
	objects   *jsoncodec.Decoder // for values that are objects
	others    *jsoncodec.Decoder // for other values, which are wrapped in an object
	columns   codecs.Columns
	record    [1][]byte
	wrapped   []byte

	known map[string]*lookedUpValue
	batch uint64
	bytes int // memory of known
	added int // part of it that the current batch has allocated
	most  int
}

// lookedUpValue is a cached value.
type lookedUpValue struct {
	batch   uint64 // batch in which the value was last checked
	version uint64 // version of the value; 0 = the key has no value
	cells   []codecs.Value
	err     error
}

func newLookupTable(p *Lookup, values KeyValues, most int) *lookupTable {
	within := make([]codecs.Path, len(p.paths))
	for i, path := range p.paths {
		within[i] = inSide("v", path)
	}
	return &lookupTable{
		values: values, namespace: p.KV, objects: jsoncodec.New(p.paths), others: jsoncodec.New(within),
		known: map[string]*lookedUpValue{}, most: most,
	}
}

// End implements operators.LookupTable.
func (t *lookupTable) End() {
	t.batch++
	if t.bytes > t.most {
		clear(t.known)
		t.bytes, t.wrapped = 0, nil
	}
	t.added = 0
}

// Added implements operators.LookupTable.
func (t *lookupTable) Added() int { return t.added }

// Find implements operators.LookupTable.
func (t *lookupTable) Find(key []byte) ([]codecs.Value, error) {
	e := t.known[string(key)]
	if e != nil && e.batch == t.batch {
		return e.cells, e.err
	}
	value, version, err := t.values.Value(t.namespace, string(key))
	if err != nil {
		return nil, fmt.Errorf("%w in namespace %q: %w", operators.ErrLookupFailed, t.namespace, err)
	}
	if e == nil {
		e = &lookedUpValue{}
		t.known[string(key)] = e
		t.bytes += len(key) + 160
		t.added += len(key) + 160
	}
	e.batch = t.batch
	if e.version != version {
		t.bytes -= e.size()
		e.version, e.cells, e.err = version, nil, nil
		if version != 0 {
			e.cells, e.err = t.decode(key, value)
		}
		t.bytes += e.size()
		t.added += e.size()
	}
	return e.cells, e.err
}

func (e *lookedUpValue) size() (n int) {
	for i := range e.cells {
		n += len(e.cells[i].Str) + 32
	}
	return n
}

// decode decodes a value like a record without a schema, except that it can be any JSON.
func (t *lookupTable) decode(key, value []byte) ([]codecs.Value, error) {
	value = bytes.TrimPrefix(value, []byte("\ufeff")) // of a file that was put there
	decoder, record := t.objects, value
	if !bytes.HasPrefix(bytes.TrimLeft(value, " \t\r\n"), []byte("{")) {
		if wrong := (*jsoncodec.SyntaxError)(nil); errors.As(jsoncodec.Valid(value), &wrong) {
			return nil, t.unreadable(key, fmt.Sprintf("not valid JSON at offset %d: %s", wrong.Offset, wrong.Reason))
		}
		t.wrapped = append(append(append(t.wrapped[:0], `{"v":`...), value...), '}')
		decoder, record = t.others, t.wrapped
	}
	t.record[0] = record
	if bad := decoder.Decode(t.record[:], &t.columns); len(bad) > 0 {
		return nil, t.unreadable(key, bad[0].Reason)
	}
	cells := make([]codecs.Value, len(t.columns.Cols))
	for i := range cells {
		cells[i] = t.columns.Cols[i].Value(0).Clone()
	}
	return cells, nil
}

func (t *lookupTable) unreadable(key []byte, reason string) error {
	return fmt.Errorf("the value of key %.64q in namespace %q: %s", key, t.namespace, reason)
}
