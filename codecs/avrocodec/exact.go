package avrocodec

import (
	"cmp"
	"fmt"
	"strconv"

	"leat/codecs"
)

// ParseExact is like ParseSchema, for the records of Kafka Connect. Decoders of the schema lose nothing: a time is the
// number that was written, and NaN and the infinities are strings in JSON text. The row type has the names that say
// what such values mean, in codecs.Type.Connect.
func ParseExact(text string, references []codecs.NamedSchema) (*Schema, error) {
	return parseSchema(text, references, true)
}

// setConnect sets the name that a type has in Kafka Connect, and removes the logical type of a time. v defines n, or
// refers to it.
func setConnect(n *node, v map[string]any) {
	name, _ := v["connect.name"].(string)
	isTime := n.logical.isInstant() || n.logical.isTimeOfDay()
	if isTime {
		name, n.logical = cmp.Or(name, n.meant), none
	}
	name = cmp.Or(name, n.name)
	if name == "" || n.connect != nil || n.logical == decimal && v["connect.parameters"] == nil {
		return
	}
	n.connect = &codecs.ConnectType{Name: name, Parameters: map[string]string{}, AvroTime: isTime}
	parameters, _ := v["connect.parameters"].(map[string]any)
	for name, value := range parameters {
		n.connect.Parameters[name] = fmt.Sprint(value)
	}
}

// appendExactFloat appends a float or double as the JSON converter of Kafka Connect does.
func appendExactFloat(dst []byte, f float64, single bool) []byte {
	if name := codecs.FloatName(f); name != "" {
		return codecs.AppendJSONString(dst, name)
	}
	if single { // the shortest digits that identify it: 1.1, not 1.100000023841858
		var digits [32]byte
		f, _ = strconv.ParseFloat(view(strconv.AppendFloat(digits[:0], f, 'g', -1, 32)), 64)
	}
	return codecs.AppendJSON(dst, codecs.FloatValue(f))
}
