package expr

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/dataflow"
)

// Fields is the Scope of records: each field that is used becomes a column.
type Fields struct {
	Settings
	Format codecs.Format  // format with the known fields; nil = all fields are possible
	Zone   *time.Location // zone of times in text that name none; nil = none
	Paths  []codecs.Path  // by column

	// WithMeta allows what a record has besides its fields, such as header() and append_time(). These columns are
	// numbered from MetaBase on.
	WithMeta bool
	Meta     []dataflow.MetaColumn
	// DecodesKeys allows decoded_key(). KeyType is nil unless the topic has a subject for its keys.
	DecodesKeys bool
	KeyType     *codecs.Type

	Envelope *Changes // nil unless the values are converted by the types in an envelope
	// Row is the type of the rows in an envelope, nil if it is unknown. Unlike Format, it does not limit the fields.
	Row *codecs.Type

	// Unchecked accepts every path, for records of which nothing is known yet.
	Unchecked bool

	timeTested bool // see NoteNullTest
}

// Field implements Scope.
func (f *Fields) Field(path codecs.Path) (col int, t Type, err error) {
	if t, err = f.At(path); err == nil {
		col, err = f.Column(path)
	}
	return col, t, err
}

// Type implements Scope.
func (f *Fields) Type(path codecs.Path) Type {
	t, _ := f.At(path) // the type of a field that does not exist is unknown
	return t
}

// At returns the type of a field, or an error if expressions cannot use it. It does not make a column.
func (f *Fields) At(path codecs.Path) (t Type, err error) {
	t = Type{Of: codecs.UnknownType(), Kinds: KindAny, Zone: f.Zone, Changes: f.Envelope}
	if f.Unchecked {
		return t, nil
	}
	if err := cmp.Or(f.checkChange(path), f.checkRecordType(path)); err != nil {
		return t, err
	}
	switch meta := metaType(path); {
	case meta != nil && !f.WithMeta:
		return t, fmt.Errorf("%s is not available here", metaName(path))
	case !f.DecodesKeys && slices.Contains(path.Steps(), decodedKeyStep):
		return t, errKeysNotDecoded
	case meta != nil:
		t.Of, t.Kinds = meta, KindsOf(meta.Kinds)
	case f.Format != nil:
		switch known, err := f.Format.TypeAt(path); {
		case err == nil:
			t.Of, t.Kinds = known, f.Envelope.FieldKinds(known)
		case isTime(path) && f.WithMeta:
			t.Of, t.Kinds = InstantType(), KindInt
		default:
			return t, err
		}
	}
	if f.Envelope != nil && f.Envelope.Direct {
		t.Of = f.changeType(path)
	}
	return t, nil
}

// Column returns the column of a path that At accepts, or of a part of a change that an operator reads.
func (f *Fields) Column(path codecs.Path) (int, error) {
	if f.WithMeta && IsMeta(path) && !path.Equal(codecs.RecordType) {
		return f.meta(path)
	}
	return f.field(path)
}

// changeType returns the type of a field of a source with an envelope.
func (f *Fields) changeType(path codecs.Path) *codecs.Type {
	within, inRow := debezium.Column(path)
	switch {
	case path.Equal(debezium.ChangeTime):
		return InstantType().With(codecs.Kinds(codecs.Null))
	case !inRow:
		return codecs.ScalarType(codecs.Kinds(codecs.String))
	case f.Row == nil:
	case len(path.Steps()) == 0:
		return f.Row.Without(codecs.Kinds(codecs.Null))
	default:
		if t, err := f.Row.At(within); err == nil {
			return t
		}
	}
	return cmp.Or(metaType(path), codecs.UnknownType())
}

// InstantType returns the type of milliseconds since 1970, such as the bounds of a window.
func InstantType() *codecs.Type {
	return &codecs.Type{Kinds: codecs.Kinds(codecs.Int), Logical: codecs.LogicalTimestamp}
}

func (f *Fields) field(path codecs.Path) (int, error) {
	if i := slices.IndexFunc(f.Paths, path.Equal); i >= 0 {
		return i, nil
	}
	if len(f.Paths) == MaxFields {
		return 0, ErrTooManyFields
	}
	f.Paths = append(f.Paths, path)
	return len(f.Paths) - 1, nil
}

// MaxFields bounds the different fields in all expressions of a query.
const MaxFields = 1024

// ErrTooManyFields is the error of a Scope whose expressions use more than MaxFields fields.
var ErrTooManyFields = fmt.Errorf("the query uses more than %d different fields", MaxFields)

// metaName returns the function with which a header or an attribute of a record is read.
func metaName(path codecs.Path) string {
	if a := attributeAt(path.Steps()[len(path.Steps())-1]); a != nil {
		return a.name + "()"
	}
	if path.Equal(codecs.RecordType) {
		return recordType + "()"
	}
	return "header()"
}
