package parquetfile

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
)

// pandas, Polars and other users of Arrow write a duration as a plain integer. Only their own schema, in the metadata
// of the file, has its unit. That schema is a message in the format of FlatBuffers.
const (
	arrowSchemaKey = "ARROW:schema"
	// The numbers of the slots in Arrow's tables Message, Schema, Field and Duration.
	messageHeader, schemaFields                   = 2, 1
	fieldName, fieldKind, fieldType, fieldMembers = 0, 2, 3, 5
	durationUnit                                  = 0
	arrowDuration                                 = 18 // in fieldKind
	maxArrowFields                                = 100_000
)

var arrowUnits = [...]string{"seconds", "milliseconds", "microseconds", "nanoseconds"}

// flatBuffer is a message of FlatBuffers. Reading beyond its end gives zeros, so a damaged one gives no fields.
type flatBuffer struct {
	bytes   []byte
	visited int // fields; in a damaged message they may contain each other
}

func (b *flatBuffer) number(at, size int) int {
	var n [4]byte
	if at >= 0 && at <= len(b.bytes)-size {
		copy(n[:], b.bytes[at:at+size])
	}
	return int(int32(binary.LittleEndian.Uint32(n[:])))
}

// slot returns the position of a slot of a table, or -1 if it has its default.
func (b *flatBuffer) slot(table, number int) int {
	offsets := table - b.number(table, 4)
	if at := 4 + 2*number; table >= 0 && at < b.number(offsets, 2) && b.number(offsets+at, 2) > 0 {
		return table + b.number(offsets+at, 2)
	}
	return -1
}

// follow returns the position to which the reference at a position leads.
func (b *flatBuffer) follow(at int) int { return at + b.number(at, 4) }

// eachField calls visit with each table of a vector.
func (b *flatBuffer) eachField(vector int, visit func(field int)) {
	for i := 0; i < b.number(vector, 4) && b.visited < maxArrowFields; i++ {
		b.visited++
		visit(b.follow(vector + 4 + 4*i))
	}
}

// unitIn returns the unit of the first duration in a field, "" if it has none.
func (b *flatBuffer) unitIn(field, depth int) (unit string) {
	if b.number(b.slot(field, fieldKind), 1) == arrowDuration {
		if at := b.slot(b.follow(b.slot(field, fieldType)), durationUnit); at >= 0 {
			return arrowUnits[b.number(at, 2)%len(arrowUnits)]
		}
		return arrowUnits[1]
	}
	b.eachField(b.follow(b.slot(field, fieldMembers)), func(member int) {
		if unit == "" && depth < maxFileDepth {
			unit = b.unitIn(member, depth+1)
		}
	})
	return unit
}

// durationNotes returns a sentence for each column with durations. schema is the value of arrowSchemaKey.
func durationNotes(schema string) (notes []string) {
	const prefix = 8 // a marker and the length
	message, err := base64.StdEncoding.DecodeString(schema)
	if err != nil || len(message) < prefix {
		return nil
	}
	b := &flatBuffer{bytes: message[prefix:]}
	header := b.follow(b.slot(b.follow(0), messageHeader))
	b.eachField(b.follow(b.slot(header, schemaFields)), func(field int) {
		at := b.follow(b.slot(field, fieldName))
		length := b.number(at, 4)
		if unit := b.unitIn(field, 0); unit != "" && length > 0 && length <= len(b.bytes)-at-4 {
			notes = append(notes, fmt.Sprintf("column %q has durations, which are read as numbers of %s",
				b.bytes[at+4:at+4+length], unit))
		}
	})
	return notes
}
