package debezium

import (
	"strconv"

	"leat/codecs"
)

// form is the way in which a value is written in a record.
type form uint8

const (
	asItIs      form = iota
	nested           // an object or array with values that are converted
	scaled           // the digits of a decimal in base64, or a number
	ownScale         // {"scale", "value"}
	days             // since 1970
	localTime        // a number of units since 1970, of a clock without a time zone
	instant          // a number of units since 1970
	timeOfDay        // a number of units since midnight
	duration         // a number of units
	dateText         // ISO 8601, to which Debezium adds a Z
	localText        // likewise
	clockText        // likewise
	instantText      // RFC 3339 with any number of digits
	document         // JSON in a string
	bitString        // in base64, the lowest byte first
	point            // {"x", "y", "wkb", "srid"}
	geometry         // {"wkb", "srid"}
)

// semantic describes a logical type of Kafka Connect or a semantic type of Debezium.
type semantic struct {
	form    form
	digits  int // of the fraction of a second that the unit stands for
	logical codecs.Logical
}

const connectTimestamp = "org.apache.kafka.connect.data.Timestamp"

// semantics has the types by the names of their schemas. The names without a package are logical types of Avro. Other
// types, such as enums, sets, years, XML and ltree, are written as the text or number that the database shows.
var semantics = map[string]semantic{
	"org.apache.kafka.connect.data.Decimal": {form: scaled},
	"io.debezium.data.VariableScaleDecimal": {form: ownScale},

	"org.apache.kafka.connect.data.Date": {days, 0, codecs.LogicalDate},
	"io.debezium.time.Date":              {days, 0, codecs.LogicalDate},
	"io.debezium.time.IsoDate":           {dateText, 0, codecs.LogicalDate},
	"date":                               {days, 0, codecs.LogicalDate},

	"org.apache.kafka.connect.data.Time": {timeOfDay, 3, codecs.LogicalTime},
	"io.debezium.time.Time":              {timeOfDay, 3, codecs.LogicalTime},
	"io.debezium.time.MicroTime":         {timeOfDay, 6, codecs.LogicalTime},
	"io.debezium.time.NanoTime":          {timeOfDay, 9, codecs.LogicalTime},
	"io.debezium.time.IsoTime":           {clockText, 0, codecs.LogicalTime},
	"io.debezium.time.ZonedTime":         {asItIs, 0, codecs.LogicalZonedTime},
	"time-millis":                        {timeOfDay, 3, codecs.LogicalTime},
	"time-micros":                        {timeOfDay, 6, codecs.LogicalTime},

	"io.debezium.time.Timestamp":      {localTime, 3, codecs.LogicalLocalTimestamp},
	"io.debezium.time.MicroTimestamp": {localTime, 6, codecs.LogicalLocalTimestamp},
	"io.debezium.time.NanoTimestamp":  {localTime, 9, codecs.LogicalLocalTimestamp},
	"io.debezium.time.IsoTimestamp":   {localText, 0, codecs.LogicalLocalTimestamp},
	"local-timestamp-millis":          {localTime, 3, codecs.LogicalLocalTimestamp},
	"local-timestamp-micros":          {localTime, 6, codecs.LogicalLocalTimestamp},
	"local-timestamp-nanos":           {localTime, 9, codecs.LogicalLocalTimestamp},

	connectTimestamp:                  {instant, 3, codecs.LogicalTimestamp},
	"io.debezium.time.ZonedTimestamp": {instantText, 0, codecs.LogicalTimestamp},
	"timestamp-millis":                {instant, 3, codecs.LogicalTimestamp},
	"timestamp-micros":                {instant, 6, codecs.LogicalTimestamp},
	"timestamp-nanos":                 {instant, 9, codecs.LogicalTimestamp},

	"io.debezium.time.MicroDuration": {duration, 6, codecs.LogicalInterval},
	"io.debezium.time.NanoDuration":  {duration, 9, codecs.LogicalInterval},
	"io.debezium.time.Interval":      {asItIs, 0, codecs.LogicalInterval},

	"io.debezium.data.Json":               {document, 0, codecs.LogicalJSON},
	"io.debezium.data.Uuid":               {asItIs, 0, codecs.LogicalUUID},
	"io.debezium.data.Bits":               {form: bitString},
	"io.debezium.data.geometry.Point":     {form: point},
	"io.debezium.data.geometry.Geometry":  {form: geometry},
	"io.debezium.data.geometry.Geography": {form: geometry},
}

// column says how the values of a column, or those inside it, are converted. Recursive schemas form cycles.
type column struct {
	semantic
	size   int                // the scale of a decimal, or the number of bits
	fields map[string]*column // of a struct
	inside *column            // the elements of an array, or the values of a map
	is     *codecs.Type       // the type of the converted values
}

// compiler makes the columns of one schema.
type compiler struct {
	options *Options
	known   map[*codecs.Type]*column
}

// compile returns the column for values that are written with a type.
func (o *Options) compile(written *codecs.Type) *column {
	return (&compiler{o, map[*codecs.Type]*column{}}).column(written)
}

// Converted returns the type that values have after their conversion, if they are written with the given type. Any
// column may be null or missing, because the schema of a table changes.
func (o *Options) Converted(written *codecs.Type) *codecs.Type { return o.compile(written).is }

func (k *compiler) column(written *codecs.Type) *column {
	written = required(written)
	if c := k.known[written]; c != nil {
		return c
	}
	is := &codecs.Type{Kinds: written.Kinds | codecs.Kinds(codecs.Null), Logical: written.Logical,
		Precision: written.Precision, Scale: written.Scale, Annotation: written.Annotation}
	c := &column{is: is}
	k.known[written] = c
	switch {
	case written.Branches != nil:
		is.Kinds = codecs.AnyKind
	case k.setSemantic(c, written.Connect):
	case written.Fields != nil:
		c.fields, is.Fields = map[string]*column{}, []codecs.TypeField{}
		for _, f := range written.Fields {
			c.fields[f.Name] = k.child(c, f.Type)
			is.Fields = append(is.Fields, codecs.TypeField{Name: f.Name, Type: c.fields[f.Name].is})
		}
	case written.Items != nil:
		c.inside = k.child(c, written.Items)
		is.Items = c.inside.is
	case written.Values != nil:
		c.inside = k.child(c, written.Values)
		is.Values = c.inside.is
	}
	return c
}

// child returns the column of values inside those of parent.
func (k *compiler) child(parent *column, written *codecs.Type) *column {
	c := k.column(written)
	if c.form != asItIs || c.fields != nil { // a struct may be one whose fields are not complete yet
		parent.form = nested
	}
	return c
}

// setSemantic sets the conversion for the name of a schema, and reports whether the name is known.
func (k *compiler) setSemantic(c *column, schema *codecs.ConnectType) (known bool) {
	if schema == nil {
		return false
	}
	if c.semantic, known = semantics[schema.Name]; !known {
		return false
	}
	if schema.Name == connectTimestamp && !k.options.Flat { // Debezium uses it only for columns without a time zone
		c.form, c.logical = localTime, codecs.LogicalLocalTimestamp
	}
	kinds := codecs.Kinds(codecs.String)
	switch c.form {
	case scaled:
		scale, err := strconv.Atoi(schema.Parameters["scale"])
		if err != nil {
			c.form = asItIs
			return true
		}
		c.size, kinds = scale, codecs.Kinds(codecs.Decimal)
		precision, _ := strconv.Atoi(schema.Parameters["connect.decimal.precision"])
		if precision > 0 && scale >= 0 && scale <= precision {
			c.is.Precision, c.is.Scale = precision, scale
		}
	case ownScale:
		kinds = codecs.Kinds(codecs.Decimal)
	case document:
		kinds = codecs.AnyKind
	case bitString:
		c.size, _ = strconv.Atoi(schema.Parameters["length"])
	}
	c.is.Kinds, c.is.Logical = kinds|codecs.Kinds(codecs.Null), c.logical
	c.is.TimeDigits = c.digits
	return true
}
