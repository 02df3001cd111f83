package expr

import (
	"fmt"
	"time"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/dataflow"
)

// Fields is the Scope of records: each field that is used becomes a column.
type Fields struct {
	Format codecs.Format    // format with the known fields; nil = all fields are possible
	Zone   *time.Location   // zone of times in text that name none; nil = none
	Rules  codecs.ZoneRules // rules of the time zones that expressions name
	Paths  []codecs.Path    // by column

	// WithMeta allows what a record has besides its fields, such as header() and append_time(). These columns are
	// numbered from MetaBase on.
	WithMeta bool
	Meta     []dataflow.MetaColumn

	Release      Release // that stored the query
	Arithmetic04 bool    // see Scope.As04

	Envelope *Changes // nil unless the values are converted by the types in an envelope
	// Row is the type of the rows in an envelope, nil if it is unknown. Unlike Format, it does not limit the fields.
	Row *codecs.Type

	// From is the Scope of the rows of a stage, if they are read instead of records. It numbers the columns, from 0 in
	// the order of their first use. Nothing but Paths, Rules, Release and Arithmetic04 then has a meaning.
	From Scope

	kinds      []Kinds // by column
	timeTested bool    // see NoteNullTests
}

// Release is a release of Leat in which some expressions had another meaning.
type Release uint8

// The releases, newest first.
const (
	CurrentRelease Release = iota
	Release03
	Release02
)

// TimeZone implements Scope.
func (f *Fields) TimeZone(of codecs.Path) *time.Location {
	if f.From != nil {
		return f.From.TimeZone(of)
	}
	return f.Zone
}

// Zones implements Scope.
func (f *Fields) Zones() codecs.ZoneRules { return f.Rules }

// Changes implements Scope.
func (f *Fields) Changes(of codecs.Path) *Changes {
	if f.From != nil {
		return f.From.Changes(of)
	}
	return f.Envelope
}

// Earlier implements Scope.
func (f *Fields) Earlier() bool { return f.Release != CurrentRelease }

// As04 implements Scope.
func (f *Fields) As04() bool { return f.Arithmetic04 }

// Type implements Scope.
func (f *Fields) Type(path codecs.Path) *codecs.Type {
	switch {
	case f.From != nil:
		return f.From.Type(path)
	case f.Envelope != nil && f.Envelope.Direct:
		return f.changeType(path)
	}
	return TypeAt(f.Format, path)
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
	return TypeAt(nil, path)
}

// TypeAt returns the type of a field of records in a format, which is nil for plain JSON.
func TypeAt(format codecs.Format, path codecs.Path) *codecs.Type {
	if t := metaType(path); t != nil {
		return t
	}
	if format == nil {
		return codecs.UnknownType()
	}
	t, err := format.TypeAt(path)
	if err != nil && IsMeta(path) { // the append time
		return InstantType()
	}
	if err != nil {
		return codecs.UnknownType() // a problem already
	}
	return t
}

// InstantType returns the type of milliseconds since 1970, such as the bounds of a window.
func InstantType() *codecs.Type {
	return &codecs.Type{Kinds: codecs.Kinds(codecs.Int), Logical: codecs.LogicalTimestamp}
}

// Field implements Scope.
func (f *Fields) Field(path codecs.Path) (col int, kinds Kinds, err error) {
	if f.From != nil {
		if col, kinds, err = f.From.Field(path); err == nil && col == len(f.Paths) {
			f.Paths = append(f.Paths, path)
		}
		return col, kinds, err
	}
	if err := f.checkChange(path); err != nil {
		return 0, 0, err
	}
	if IsMeta(path) {
		if f.WithMeta {
			return f.meta(path)
		}
		if !isTime(path) {
			return 0, 0, fmt.Errorf("%s is not available here", metaName(path))
		}
	}
	return f.field(path)
}

// Decoded returns the column of a path that an operator reads. Unlike Field, it also accepts the paths of a change that
// expressions may not use in this scope.
func (f *Fields) Decoded(path codecs.Path) (col int, err error) {
	col, _, err = f.field(path)
	return col, err
}

func (f *Fields) field(path codecs.Path) (col int, kinds Kinds, err error) {
	for i, p := range f.Paths {
		if p.Equal(path) {
			return i, f.kinds[i], nil
		}
	}
	if len(f.Paths) == MaxFields {
		return 0, 0, ErrTooManyFields
	}
	kinds = KindAny
	if f.Format != nil {
		known, err := f.Format.TypeAt(path)
		if err != nil {
			return 0, 0, err
		}
		kinds = f.Envelope.FieldKinds(known)
	}
	f.Paths, f.kinds = append(f.Paths, path), append(f.kinds, kinds)
	return len(f.Paths) - 1, kinds, nil
}

// MaxFields bounds the different fields in all expressions of a query.
const MaxFields = 1024

// ErrTooManyFields is the error of a Scope whose expressions use more than MaxFields fields.
var ErrTooManyFields = fmt.Errorf("a query of more than %d different fields", MaxFields)

// metaName returns the function with which a header or an attribute of a record is read.
func metaName(path codecs.Path) string {
	if a := attributeAt(path.Steps()[len(path.Steps())-1]); a != nil {
		return a.name + "()"
	}
	return "header()"
}
