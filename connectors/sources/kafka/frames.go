package kafka

import (
	"encoding/binary"
	"math"
	"slices"

	"leat/codecs"
	"leat/log"
)

const (
	// maxLookup limits the IDs of one lookup, and maxRemembered the unknown ones that a partition remembers.
	maxLookup     = 64
	maxRemembered = 256
	// longBytes is the size of a key from Java's LongSerializer.
	longBytes = 8
	// maxLikelyID is above the IDs that registries assign in practice.
	maxLikelyID = 1 << 24
)

// frames rewrites the schema IDs in the records of one partition.
//
// A producer registers a schema before it writes a record. So the answer "unknown" holds for the records that Kafka had
// before the question, and not for later ones.
type frames struct {
	keysCheckedTo int64            // the keys before this offset have no ID of the key subject that the table lacks
	unknownTo     map[uint32]int64 // likewise, for each ID of values that the registry did not know
	// plainKeys has keys that only look framed, such as longs. It spares a topic without key schemas a lookup for each
	// fetch.
	plainKeys map[keyShape]bool
}

type keyShape struct {
	id   uint32
	size int
}

// lookup has IDs that the registry has to be asked for.
type lookup struct {
	end    int64 // the high watermark before the question
	keys   []keyShape
	values []uint32
	// These have not been asked for before, and are likely to be real IDs.
	newKeys, newValues []uint32
}

// translate rewrites a record in place. If it needs a lookup, ok is false and the record is unchanged.
func (f *frames) translate(table *idTable, r *log.Record) (zeroed, ok bool) {
	key, keyKnown := f.keyID(table, r)
	value, valueKnown := f.valueID(table, r)
	if !keyKnown || !valueKnown {
		return false, false
	}
	setID(r.Key, key)
	return setID(r.Value, value) && value == 0, true
}

// looksFramed reports whether a value begins with a likely schema ID.
func looksFramed(value []byte) bool {
	id, _, framed := codecs.CutConfluent(value)
	return framed && id > 0 && id < maxLikelyID
}

// setID replaces the ID of a frame, if there is one, and reports whether that has changed it.
func setID(field []byte, id uint32) bool {
	old, _, framed := codecs.CutConfluent(field)
	if framed {
		binary.BigEndian.PutUint32(field[1:], id)
	}
	return framed && old != id
}

// keyID returns the ID that the key has to get, or the one that it has if that is not known.
func (f *frames) keyID(table *idTable, r *log.Record) (_ uint32, known bool) {
	id, _, _ := codecs.CutConfluent(r.Key)
	if id == 0 || id > math.MaxInt32 {
		return id, true
	}
	if local, ok := table.keys[id]; ok {
		return local, true
	}
	return id, int64(r.Offset) < f.keysCheckedTo || len(table.keys) == 0 && f.plainKeys[keyShape{id, len(r.Key)}]
}

// valueID is like keyID, for the value.
func (f *frames) valueID(table *idTable, r *log.Record) (_ uint32, known bool) {
	id, _, _ := codecs.CutConfluent(r.Value)
	if id == 0 || id > math.MaxInt32 {
		return 0, true
	}
	if local, ok := table.values[id]; ok || int64(r.Offset) < f.unknownTo[id] {
		return local, true
	}
	return id, false
}

// collect adds the unknown IDs of a record to a lookup, and reports whether that has room for more.
func (f *frames) collect(l *lookup, table *idTable, r *log.Record) bool {
	l.end = max(l.end, int64(r.Offset)+1)
	id, known := f.keyID(table, r)
	if shape := (keyShape{id, len(r.Key)}); !known && !slices.Contains(l.keys, shape) {
		l.keys = append(l.keys, shape)
		if id < maxLikelyID && !f.plainKeys[shape] && (shape.size != longBytes || len(table.keys) > 0) {
			l.newKeys = append(l.newKeys, id)
		}
	}
	if id, known := f.valueID(table, r); !known && !slices.Contains(l.values, id) {
		l.values = append(l.values, id)
		if id < maxLikelyID && f.unknownTo[id] == 0 {
			l.newValues = append(l.newValues, id)
		}
	}
	return len(l.keys)+len(l.values) < maxLookup
}

// deservesRetry reports whether the table lacks an ID that may have been registered a moment ago.
func (l *lookup) deservesRetry(table *idTable) bool {
	lacksAny := func(known map[uint32]uint32, ids []uint32) bool {
		return slices.ContainsFunc(ids, func(id uint32) bool {
			_, ok := known[id]
			return !ok
		})
	}
	return lacksAny(table.keys, l.newKeys) || lacksAny(table.values, l.newValues)
}

// learn notes a lookup that has succeeded. The table takes precedence for the IDs that it has found.
func (f *frames) learn(l *lookup) {
	if f.unknownTo == nil || len(f.unknownTo)+len(f.plainKeys) > maxRemembered {
		f.unknownTo, f.plainKeys = map[uint32]int64{}, map[keyShape]bool{}
	}
	f.keysCheckedTo = l.end
	for _, shape := range l.keys {
		f.plainKeys[shape] = true
	}
	for _, id := range l.values {
		f.unknownTo[id] = l.end
	}
}
