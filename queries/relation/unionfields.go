package relation

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"leat/codecs"
	"leat/codecs/temporal"
	"leat/queries/expr"
)

// unionValues describes the record of a Union. A field is missing in the rows of a stage that does not have it.
type unionValues struct {
	stages []*Node
	// fields has each unionField that has been asked for, by its path as an ID. Without it, each later stage would ask all
	// earlier ones again, once for each way through their unions. Several goroutines may use the tree of a stored query.
	fields sync.Map
}

// Origin says where the rows of one input of a Union have the values of a field.
type Origin struct {
	Kind  OriginKind
	Index int
	// Value is an expression over the rows that the Project of the stage reads. FromKey has one too, unless a TopN
	// defines the key.
	Value Expr
	// Cast is the type of times that Value converts to, if the inputs have different ones.
	Cast codecs.Logical
}

// OriginKind says which fields of an Origin are used.
type OriginKind uint8

// The kinds of origins.
const (
	FromValue   OriginKind = iota // Value
	FromKey                       // the column of the key with Index
	FromNumber                    // the constant Index
	FromRow                       // the whole row
	FromNothing                   // the stage has no such part of a key
	FromError                     // the stage cannot have the field, which is then missing
)

// Origins returns the origin of a field for each input of a Union.
func (n *Node) Origins(path codecs.Path) (origins []Origin, _ error) {
	v := n.Columns[0].values.(*unionValues)
	if origins = v.keyOrigins(path); origins != nil {
		return origins, nil
	}
	f := v.field(path)
	if f.err != nil {
		return nil, f.err
	}
	for k, stage := range n.Inputs {
		o := Origin{Kind: FromError}
		if f.found[k] {
			var err error
			if o, err = stage.origin(path); err != nil {
				return nil, err
			}
		}
		if f.casts != nil && f.casts[k] != nil && o.Kind == FromValue {
			o.Value.Tree, o.Cast = o.Value.Tree.Cast(*f.casts[k]), f.casts[k].Logical
		}
		origins = append(origins, o)
	}
	return origins, nil
}

// keyOrigins returns the origins of a hidden column that a union of several tables adds, and nil for other paths.
func (v *unionValues) keyOrigins(path codecs.Path) (origins []Origin) {
	if len(v.stages) == 1 || !v.stages[0].IsTable() {
		return nil
	}
	part := -1
	for _, stage := range v.stages {
		for i := range stage.Key {
			if path.Equal(codecs.MemberPath(UnionKey(i))) {
				part = i
			}
		}
	}
	for k, stage := range v.stages {
		switch {
		case path.Equal(codecs.MemberPath(UnionEntry)):
			origins = append(origins, Origin{Kind: FromNumber, Index: k + 1})
		case part >= len(stage.Key):
			origins = append(origins, Origin{Kind: FromNothing})
		case part >= 0:
			origins = append(origins, stage.keyOrigin(part))
		}
	}
	return origins
}

// At implements values.
func (v *unionValues) At(path codecs.Path) (expr.Type, error) {
	if v.keyOrigins(path) != nil {
		return expr.Type{}.Unknown(), nil
	}
	f := v.field(path)
	return f.Type, f.err
}

// unionField is a field of a union.
type unionField struct {
	expr.Type
	err   error            // that of the first stage, if none has the field
	found []bool           // by stage
	casts []*temporal.Type // by stage: the type that its texts are converted to; nil if none is
}

// field returns the field at a path.
func (v *unionValues) field(path codecs.Path) (f unionField) {
	key := ColumnID{}.Field(path)
	if known, ok := v.fields.Load(key); ok {
		return known.(unionField)
	}
	own := make([]expr.Type, len(v.stages))
	for k, stage := range v.stages {
		t, err := stage.member(path)
		if err != nil {
			t.Of, t.Kinds, f.err = codecs.UnknownType(), expr.KindNull, cmp.Or(f.err, err)
		}
		if len(v.stages) > 1 && stage.lacks(path) {
			t.Of = codecs.ScalarType(codecs.Kinds(codecs.Missing))
		}
		own[k], f.found = t, append(f.found, err == nil)
		f.Of, f.Kinds, f.Changes = cmp.Or(f.Of, t.Of).Merged(t.Of), f.Kinds|t.Kinds, cmp.Or(f.Changes, t.Changes)
	}
	f.Zone = commonZone(own)
	if slices.Contains(f.found, true) {
		f.err = nil
	} else {
		f.Kinds = expr.KindAny
	}
	f.castTimes(own)
	v.fields.Store(key, f)
	return f
}

// commonZone returns the zone of several types, or nil if they have different ones. A type without a zone does not
// count if its values contain no texts.
func commonZone(types []expr.Type) (zone *time.Location) {
	for _, t := range types {
		switch kinds := t.Of.Kinds; {
		case t.Zone == nil && (kinds.Has(codecs.String) || kinds.Has(codecs.Object) || kinds.Has(codecs.Array)):
			return nil
		case t.Zone != nil && zone != nil && t.Zone.String() != zone.String():
			return nil
		}
		zone = cmp.Or(t.Zone, zone)
	}
	return zone
}

// castTimes gives the field a common type if the stages have different types of times from tables there, such as a date
// and a timestamp.
func (f *unionField) castTimes(own []expr.Type) {
	var zone *time.Location
	common, first := codecs.NoLogical, true
	for _, t := range own {
		if c := t.Changes; c != nil && !c.OfTables {
			return
		} else if c != nil {
			zone = cmp.Or(zone, c.Zone, time.UTC)
		}
		if t.Of.Kinds.Values() == 0 {
			continue
		}
		common = temporal.Common(common, t.Of.Logical)
		if first {
			common, first = t.Of.Logical, false
		}
	}
	if zone == nil || common == f.Of.Logical || !temporal.Is(common) {
		return
	}
	f.Of, f.casts = &codecs.Type{Kinds: f.Of.Kinds, Logical: common}, make([]*temporal.Type, len(own))
	for k, t := range own {
		if t.Of.Logical != common && t.Of.Kinds.Has(codecs.String) {
			f.casts[k] = &temporal.Type{Logical: common, Zone: zone}
		}
	}
}
