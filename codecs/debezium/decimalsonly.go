package debezium

import (
	"encoding/base64"
	"encoding/json"
	"strconv"
	"strings"

	"leat/codecs"
	"leat/codecs/decimal"
	"leat/codecs/internal/jsontext"
)

// decimals writes the decimals in the JSON text of rows as numbers. This is all that is converted for the queries that
// release 0.3 stored, whose results and state must not change. Other queries use a converter.
type decimals struct {
	schema string         // that scales are from
	scales map[string]int // digits after the point, by column of the database; anyScale if each value has its own
	memory []byte         // of the texts that were changed in this batch
	fault  jsontext.Fault
}

const anyScale = -1

// follow reads the schema of a change, if it is another one than that of the change before.
func (d *decimals) follow(schema string) {
	if schema == d.schema {
		return
	}
	d.schema, d.scales = strings.Clone(schema), map[string]int{}
	type field struct {
		Field, Name string
		Parameters  struct{ Scale string }
		Fields      []json.RawMessage
	}
	var envelope, row, column field
	_ = json.Unmarshal([]byte(schema), &envelope) // what is no schema has no decimals
	for _, text := range envelope.Fields {
		if row = (field{}); json.Unmarshal(text, &row) != nil || row.Field != members[after] {
			continue
		}
		for _, text := range row.Fields {
			column = field{}
			_ = json.Unmarshal(text, &column)
			switch column.Name {
			case "org.apache.kafka.connect.data.Decimal":
				if scale, err := strconv.Atoi(column.Parameters.Scale); err == nil {
					d.scales[column.Field] = scale
				}
			case "io.debezium.data.VariableScaleDecimal":
				d.scales[column.Field] = anyScale
			}
		}
	}
}

// written returns the text of a row, in which decimals are numbers.
func (d *decimals) written(row []byte) []byte {
	if len(d.scales) == 0 {
		return row
	}
	from, start := len(d.memory), 0 // row[:start] has been written
	jsontext.Each(row, jsontext.Start(row), 0, &d.fault, func(name []byte, _, at int) int {
		end := jsontext.Skip(row, at, 0, &d.fault)
		scale, is := d.scales[string(name)]
		if end < 0 || !is {
			return end
		}
		if n, ok := number(row[at:end], scale); ok {
			d.memory = codecs.AppendElement(append(d.memory, row[start:at]...), codecs.DecimalValue(n))
			start = end
		}
		return end
	})
	if start == 0 {
		return row
	}
	d.memory = append(d.memory, row[start:]...)
	return d.memory[from:]
}

// number returns the decimal that a value in a row stands for.
func number(text []byte, scale int) (n decimal.Number, ok bool) {
	own := struct {
		Scale int
		Value string
	}{Scale: scale}
	into := any(&own.Value)
	if scale == anyScale {
		into = &own
	}
	if json.Unmarshal(text, into) != nil {
		return n, false
	}
	digits, err := base64.StdEncoding.DecodeString(own.Value)
	if err != nil || len(digits) == 0 {
		return n, false
	}
	return decimal.Parse(decimal.TwosComplement(digits).String() + "e" + strconv.Itoa(-own.Scale))
}
