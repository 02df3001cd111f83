package debezium

import (
	"encoding/json"
	"fmt"
	"slices"

	"leat/codecs"
)

// connectSchema is a schema of Kafka Connect, as its JSON converter writes it beside the payload.
type connectSchema struct {
	Type, Name, Field   string
	Parameters          map[string]any
	Fields              []*connectSchema
	Items, Keys, Values *connectSchema
}

// parseSchema returns the type of the values that the JSON of a Connect schema describes, as they are written. It
// returns nil if the text is not such a schema.
func parseSchema(text string) *codecs.Type {
	var s connectSchema
	if json.Unmarshal([]byte(text), &s) != nil || s.Type == "" && s.Fields == nil {
		return nil
	}
	return s.written()
}

func (s *connectSchema) written() *codecs.Type {
	if s == nil {
		return codecs.UnknownType()
	}
	t := &codecs.Type{Kinds: codecs.Kinds(s.kind(), codecs.Null)}
	if s.Name != "" {
		t.Connect = &codecs.ConnectType{Name: s.Name, Parameters: map[string]string{}}
		for name, value := range s.Parameters {
			t.Connect.Parameters[name] = fmt.Sprint(value)
		}
	}
	switch {
	case s.Type == "array":
		t.Items = s.Items.written()
	case s.Type == "map" && t.Kinds.Has(codecs.Object):
		t.Values = s.Values.written()
	case s.Type == "map": // an array of pairs
	case t.Kinds.Has(codecs.Object):
		t.Fields = []codecs.TypeField{}
		for _, f := range s.Fields {
			if f != nil {
				t.Fields = append(t.Fields, codecs.TypeField{Name: f.Field, Type: f.written()})
			}
		}
	case s.kind() == codecs.Null:
		t.Kinds = codecs.AnyKind
	}
	return t
}

// kind returns the kind of the values, Null if it is unknown.
func (s *connectSchema) kind() codecs.Kind {
	switch s.Type {
	case "int8", "int16", "int32", "int64":
		return codecs.Int
	case "float", "double", "float32", "float64":
		return codecs.Float
	case "boolean":
		return codecs.Bool
	case "string":
		return codecs.String
	case "bytes":
		return codecs.Bytes
	case "array":
		return codecs.Array
	case "map":
		if s.Keys != nil && s.Keys.Type != "string" {
			return codecs.Array
		}
		return codecs.Object
	}
	if s.Type == "struct" || s.Fields != nil {
		return codecs.Object
	}
	return codecs.Null
}

// required returns the type without the alternative null, if it is a union of null and one other type.
func required(t *codecs.Type) *codecs.Type {
	var only *codecs.Type
	for _, b := range t.Branches {
		switch {
		case b.Kinds.Values() == 0:
		case only != nil:
			return t
		default:
			only = b
		}
	}
	if only == nil {
		return t
	}
	return only
}

// RowOf returns the type of the rows in records of a type, as they are written. It returns nil if the type of the
// records is nil or does not tell.
func (o *Options) RowOf(record *codecs.Type) *codecs.Type {
	if record == nil {
		return nil
	}
	row := required(record)
	if !o.Flat {
		envelope := row
		row = codecs.UnknownType()
		for _, f := range envelope.Fields {
			if f.Name == members[after] || f.Name == members[before] && row.Fields == nil {
				row = required(f.Type)
			}
		}
	}
	if row.Fields == nil {
		return nil
	}
	return row
}

// HasAvroTimes reports whether a column of rows that are written with a type has one of Avro's logical types for times,
// as all times have with Debezium's time.precision.mode=connect.
func HasAvroTimes(row *codecs.Type) bool {
	return slices.ContainsFunc(row.Fields, func(f codecs.TypeField) bool {
		t := required(f.Type)
		if t.Items != nil {
			t = required(t.Items)
		}
		return t.Connect != nil && t.Connect.AvroTime
	})
}
