package kafka

import (
	"encoding/binary"
	"math"
	"slices"
	"time"

	"leat/codecs"
	"leat/log"
	"leat/queries/sink/records"
)

const (
	// maxLookup limits the IDs of one lookup, and maxRemembered the unknown IDs and sizes of keys that are remembered.
	maxLookup     = 64
	maxRemembered = 256
	// longBytes is the size of a key or value from Java's LongSerializer.
	longBytes = 8
	// maxLikelyID is above the IDs that registries assign in practice.
	maxLikelyID = 1 << 24
)

// frames rewrites the schema IDs in the records of one partition.
//
// A producer registers a schema before it writes a record. So the answer "unknown" holds for the records that Kafka had
// before the question, and not for later ones.
type frames struct {
	keysCheckedTo int64              // the keys before this offset have no ID of the key subject that the table lacks
	unknown       map[uint32]verdict // for each ID of values that the registry did not know
}

// verdict limits the records in which an ID counts as unknown.
type verdict struct {
	end     int64 // the first offset that it does not cover
	untilMs int64 // the last timestamp that it covers
}

func (v verdict) covers(r *log.Record) bool {
	return int64(r.Offset) < v.end && (v.untilMs == math.MaxInt64 || timestampOf(r) <= v.untilMs)
}

// timestampOf returns the highest value for a record without a timestamp.
func timestampOf(r *log.Record) int64 {
	if ms := r.Attributes.Origin().TimestampMs; ms >= 0 {
		return ms
	}
	return math.MaxInt64
}

type keyShape struct {
	id   uint32
	size int
}

// idRange spans the apparent IDs of keys that only look framed, such as longs. It spares a topic without key schemas a
// lookup for each fetch. All unlikely IDs count as maxLikelyID.
type idRange struct{ first, last uint32 }

func (r idRange) contains(id uint32) bool {
	return r.first <= min(id, maxLikelyID) && min(id, maxLikelyID) <= r.last
}

// addPlainKeys notes the keys whose IDs the key subject lacks.
func (t *idTable) addPlainKeys(keys []keyShape) {
	for _, key := range keys {
		id := min(key.id, maxLikelyID)
		r, seen := t.plainKeys[key.size]
		switch _, translated := t.keys[key.id]; {
		case translated:
			continue
		case !seen:
			if len(t.plainKeys) >= maxRemembered {
				clear(t.plainKeys)
			}
			r = idRange{id, id}
		case id > r.last: // the range doubles, so that ascending keys need few lookups
			r.last = min(id+(r.last-r.first), maxLikelyID)
		default:
			r.first = min(r.first, id)
		}
		t.plainKeys[key.size] = r
	}
}

// lookup has IDs that the registry has to be asked for.
type lookup struct {
	end    int64 // the high watermark before the question
	keys   []keyShape
	values []uint32
	// These have not been asked for before, and are likely to be real IDs.
	newKeys, newValues []uint32
	repeats            bool // earlier lookups have not found some of the others
	// firstID is the unknown ID in the value of the record at which the partition waits, or 0. firstMs is its timestamp.
	firstID uint32
	firstMs int64
	// notLongs is false if all those values have the size of a long, so that their IDs may be parts of numbers.
	notLongs bool
	anyTopic bool // the spec says that values have IDs, so their schemas may be those of other topics

	// These belong to translator.resolve.
	began       time.Time
	keyChecks   uint64 // translator.keyChecks when it began
	doubted     bool   // an answer of the registry has not been believed
	keysChecked bool   // the key subject has been read since it began
	untilMs     int64  // see verdict
}

// translate rewrites a record in place. If it needs a lookup, ok is false and the record is unchanged.
func (f *frames) translate(table *idTable, r *log.Record) (zeroed, ok bool) {
	key, keyKnown := f.keyID(table, r)
	value, valueKnown := f.valueID(table, r)
	if !keyKnown || !valueKnown {
		return false, false
	}
	setID(frameableKey(r), key)
	return setID(frameableValue(r), value) && value == 0, true
}

func frameableKey(r *log.Record) []byte { return frameable(r.Key, r.Headers, records.KeySchemaHeader) }
func frameableValue(r *log.Record) []byte {
	return frameable(r.Value, r.Headers, records.ValueSchemaHeader)
}

// frameable returns nil for a key or value whose schema is named in a header, and otherwise the field itself. The
// former has no frame, although it may begin with a zero byte.
func frameable(field []byte, headers log.Headers, schemaHeader string) []byte {
	if len(headers) == 0 {
		return field
	}
	for name, value := range headers.All() {
		if string(name) == schemaHeader && len(value) > 0 {
			return nil
		}
	}
	return field
}

// schemaIDs returns the IDs in the key and the value, 0 for a field without a frame.
func schemaIDs(r *log.Record) (ids [2]uint32) {
	ids[0], _, _ = codecs.CutConfluent(r.Key)
	ids[1], _, _ = codecs.CutConfluent(r.Value)
	return ids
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
	id, _, _ := codecs.CutConfluent(frameableKey(r))
	if id == 0 || id > math.MaxInt32 {
		return id, true
	}
	if local, ok := table.keys[id]; ok {
		return local, true
	}
	return id, int64(r.Offset) < f.keysCheckedTo || len(table.keys) == 0 && table.plainKeys[len(r.Key)].contains(id)
}

// valueID is like keyID, for the value.
func (f *frames) valueID(table *idTable, r *log.Record) (_ uint32, known bool) {
	id, _, _ := codecs.CutConfluent(frameableValue(r))
	if local, ok := table.values[id]; ok {
		return local, true
	}
	return id, id == 0 || id > math.MaxInt32 || f.unknown[id].covers(r)
}

// collect adds the unknown IDs of a record to a lookup, and reports whether that has room for more.
func (f *frames) collect(l *lookup, table *idTable, r *log.Record) bool {
	l.end = max(l.end, int64(r.Offset)+1)
	isFirst := len(l.keys)+len(l.values) == 0
	id, known := f.keyID(table, r)
	if shape := (keyShape{id, len(r.Key)}); !known && !slices.Contains(l.keys, shape) {
		l.keys = append(l.keys, shape)
		switch plain, seen := table.plainKeys[shape.size]; {
		case plain.contains(id):
			l.repeats = true
		case id < maxLikelyID && (len(table.keys) > 0 || !seen && shape.size != longBytes):
			l.newKeys = append(l.newKeys, id)
		}
	}
	id, known = f.valueID(table, r)
	l.notLongs = l.notLongs || !known && len(r.Value) != longBytes
	if !known && !slices.Contains(l.values, id) {
		l.values = append(l.values, id)
		if isFirst {
			l.firstID, l.firstMs = id, timestampOf(r)
		}
		if _, asked := f.unknown[id]; asked {
			l.repeats = true
		} else if id < maxLikelyID {
			l.newValues = append(l.newValues, id)
		}
	}
	return len(l.keys)+len(l.values) < maxLookup
}

func lacksAny(known map[uint32]uint32, ids []uint32) bool {
	return slices.ContainsFunc(ids, func(id uint32) bool {
		_, ok := known[id]
		return !ok
	})
}

// isOpen reports whether the table lacks any ID of the lookup.
func (l *lookup) isOpen(table *idTable) bool {
	return lacksAny(table.values, l.values) ||
		slices.ContainsFunc(l.keys, func(key keyShape) bool { return lacksAny(table.keys, []uint32{key.id}) })
}

// deservesRetry reports whether the table lacks an ID that may have been registered a moment ago.
func (l *lookup) deservesRetry(table *idTable) bool {
	return lacksAny(table.keys, l.newKeys) || lacksAny(table.values, l.newValues)
}

// postpone leaves an ID of values to the lookup that begins with its record. If it is this one, it returns reason.
func (l *lookup) postpone(id uint32, reason error) error {
	if id == l.firstID {
		return reason
	}
	isIt := func(other uint32) bool { return other == id }
	l.values, l.newValues = slices.DeleteFunc(l.values, isIt), slices.DeleteFunc(l.newValues, isIt)
	return nil
}

// learn notes a lookup that has succeeded. The table takes precedence for the IDs that it has found.
func (f *frames) learn(l *lookup) {
	if f.unknown == nil || len(f.unknown) > maxRemembered {
		f.unknown = map[uint32]verdict{}
	}
	if l.keysChecked {
		f.keysCheckedTo = l.end
	}
	for _, id := range l.values {
		f.unknown[id] = verdict{l.end, l.untilMs}
	}
}
