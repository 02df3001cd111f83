package lower

import (
	"time"

	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/relation"
	"leat/queries/spec"
)

// Input is a source of a stage.
type Input struct {
	From        any // see Catalog; nil if the source reads stages
	Ambiguities []Ambiguity
	Copied      []codecs.Path // the fields of the records that "select" passes on as they are
	Masks       []Mask

	rows   *relation.Node // the relation.Source
	record relation.ColumnID
	stage  *Query // nil unless the source reads a single stage
	// fields describes the records of a topic, for some checks of the steps. It is nil if the source reads stages, and is
	// set to nil where the rows of a shared topic begin. Stored queries have been accepted without these checks there.
	fields    *expr.Fields
	enveloped bool // its values are converted by the types in an envelope
	unnested  int  // how often the rows of a partition have been unnested, here and in earlier stages
}

// source lowers a source of the stage, and makes its rows the current ones.
func (b *binder) source(i int) {
	s, in := &b.stage.Sources[i], &Input{}
	b.stage.Inputs = append(b.stage.Inputs, in)
	if s.From != nil {
		b.rows = b.readStages(s, in)
	} else if s.Values != nil {
		b.rows = b.values(s.Values)
	} else {
		b.rows = b.scan(i, in)
	}
	if s.Shared != "" && s.Table != nil {
		in.fields = nil
	}
	if s.Filter != nil {
		b.filter(s.Filter, s.Rolling || b.rows.OverTables(), false)
	}
	for _, k := range kinds {
		if k.OfSource {
			k.lower(b, s.Steps[k.Name])
		}
	}
	op := relation.Source{LatenessMs: s.LatenessMs}
	if f := s.EventTime; f != nil {
		op.EventTime = b.field(b.rows, f)
		if e := op.EventTime.Expr.Tree; e != nil && e.Kinds().Excludes(expr.KindNumber|expr.KindText) {
			b.Invalid(f.At, "an event time must be a number of milliseconds or an RFC 3339 text, but %q is %s",
				f.Text, e.Kinds())
		}
	}
	b.apply(op)
	if s.Shared != "" {
		in.fields = nil
	}
	in.rows = b.rows
}

// readStages returns the rows of a source that reads stages.
func (b *binder) readStages(s *spec.Source, in *Input) *relation.Node {
	var entries []*relation.Node
	for _, from := range s.From {
		stage := b.lowering.stage(from)
		entries = append(entries, stage.Rows)
		if len(s.From) == 1 {
			in.stage = stage
		}
		for _, before := range stage.Inputs {
			if stage.Rows.Order == relation.Partitioned {
				in.unnested = max(in.unnested, before.unnested)
			}
		}
	}
	rows := relation.New(relation.Union{}, entries...)
	in.record = rows.Resolve(codecs.Path{})
	if s.InsertOnly {
		in.unnested = 0
		return relation.New(relation.AsTable{}, rows)
	} else if !s.Newest {
		return rows
	}
	key := b.key(rows, s.Table.Key)
	if key == nil {
		for _, c := range entries[0].Key {
			c.ID = rows.Resolve(c.Path)
			key = append(key, c)
		}
	}
	return relation.New(relation.Latest{Key: key}, rows)
}

// scan returns the rows of source i, which reads a topic or the results of another query.
func (b *binder) scan(i int, in *Input) *relation.Node {
	s := &b.stage.Sources[i]
	in.fields = &expr.Fields{Settings: b.Settings, Zone: s.Instants.Zone, WithMeta: true, DecodesKeys: s.Writer == nil}
	if b.Catalog != nil {
		in.From = b.Catalog.Describe(b.stage.Query, i, in.fields)
	} else {
		in.fields.Unchecked, in.fields.Zone = true, time.UTC
	}
	scan := relation.NewScan(in.fields)
	scan.From, scan.Shared, scan.Table = in.From, s.Shared, s.Table != nil
	in.record, in.enveloped = scan.Record, in.fields.Envelope != nil && in.fields.Envelope.Direct
	if w := s.Writer; w != nil {
		scan.Members, scan.OneRow = w.Members, w.OneRow
		scan.NullableKey = w.NullableKey || w.Grouped && !w.Windowed // a stored Writer may lack NullableKey
		scan.Key = b.keyOfWriter(relation.New(scan), w)
	} else {
		scan.Topic = s.Topic
		scan.Key = b.key(relation.New(scan), DeclaredKey(s))
	}
	return relation.New(scan)
}

// RecordKey is the expression for the key of a record.
const RecordKey = "key()"

// DeclaredKey returns the key of a topic that is read as a table. Without "key" it is that of the source's table, or
// else that of the records.
func DeclaredKey(s *spec.Source) (key []spec.Field) {
	switch {
	case s.Table == nil || s.Table.At == nil: // the latter has been reported
		return nil
	case s.Table.Key != nil:
		return s.Table.Key
	case s.Described == nil || len(s.Described.Key) == 0:
		return []spec.Field{{Text: RecordKey, Expr: RecordKey, At: s.Table.At}}
	}
	for _, name := range s.Described.Key {
		key = append(key, spec.Field{Text: name, Path: codecs.MemberPath(name), At: s.Table.At})
	}
	return key
}

// key binds the fields of the key of a table.
func (b *binder) key(rows *relation.Node, fields []spec.Field) (key []relation.Column) {
	for i := range fields {
		f := &fields[i]
		value := b.identifier(rows, f).Expr
		c := relation.Column{ID: rows.Resolve(f.Path), Name: f.Text, Path: f.Path}
		if f.Expr != "" {
			c = relation.NewComputed(f.Text, value)
		}
		if f.Expr == RecordKey { // readers can name it too
			c.Path = value.Tree.Field()
		}
		key = append(key, c)
	}
	return key
}

// keyOfWriter returns the key of the results of another query.
func (b *binder) keyOfWriter(rows *relation.Node, w *spec.Writer) (key []relation.Column) {
	for _, k := range w.Key {
		c := relation.Column{Name: k.Name, Path: codecs.MemberPath(k.Name), Hidden: k.Path == "" && k.Name != RecordKey}
		if path, err := codecs.ParsePath(k.Path); err == nil {
			c.Path = path
		} else if k.Name == RecordKey {
			c.Path = expr.KeyPath()
		}
		c.ID, c.Caseless, c.Implied = rows.Resolve(c.Path), k.Caseless, k.Implied
		key = append(key, c)
	}
	return key
}
