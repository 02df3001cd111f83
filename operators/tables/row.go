package tables

import (
	"bytes"
	"encoding/binary"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/dataflow"
	"leat/operators/internal/entry"
)

// The bytes that begin the sections of a row, see state.go.
const (
	beforeSection = 1 + iota // only in the state log, see statelog.go
	aliasSection
	sharedAliasSection
	positionSection
	commitSection
	passSection
)

// place is the position of a record among those of all partitions.
type place struct {
	t         dataflow.Time // append time
	partition int
	offset    int64
}

func (p place) before(other place) bool {
	if p.t != other.t {
		return p.t < other.t
	}
	if p.partition != other.partition {
		return p.partition < other.partition
	}
	return p.offset < other.offset
}

// version is a row as one record has left it. The slices of a stored one are views.
type version struct {
	key      []byte // only of a stored one
	place    place
	position debezium.Position
	commit   debezium.Commit // only of a row with an alias
	cells    []byte          // none if the row is deleted
	alias    []byte
	shared   bool
	change   uint64 // number of its last change, see changes; 0 = none
	pass     uint64 // see Table.passOf
}

// precedes reports whether a version is older than another one of its key. Changes of different rows of the database
// are ordered by their positions if they have some, because append times depend on the batches of the producer.
func (v *version) precedes(other *version) bool {
	if v.place.partition != other.place.partition && !bytes.Equal(v.alias, other.alias) {
		// The two halves of a move have the same position, and the deletion comes first.
		if order := v.position.Compare(other.position); order != 0 || v.position.Log > 0 && v.position == other.position {
			return order < 0 || order == 0 && len(v.cells) == 0
		}
	}
	return v.place.before(other.place)
}

// appendTo appends the value of a row's entry.
func (v *version) appendTo(dst []byte) []byte {
	dst = v.appendSections(entry.AppendSized(appendPlace(binary.AppendUvarint(dst, v.change), v.place), v.cells))
	if v.pass > 0 {
		dst = binary.AppendUvarint(append(dst, passSection), v.pass)
	}
	return dst
}

// appendSections appends the sections that come from a row's record.
func (v *version) appendSections(dst []byte) []byte {
	switch {
	case len(v.alias) > 0 && v.shared:
		dst = entry.AppendSized(append(dst, sharedAliasSection), v.alias)
	case len(v.alias) > 0:
		dst = entry.AppendSized(append(dst, aliasSection), v.alias)
	}
	if v.position != (debezium.Position{}) {
		dst = appendPosition(append(dst, positionSection), v.position)
	}
	if v.commit != (debezium.Commit{}) {
		dst = binary.AppendUvarint(binary.AppendUvarint(append(dst, commitSection), v.commit.Micros), v.commit.Log)
	}
	return dst
}

// read sets a zero version to the entry of a row.
func (v *version) read(key, value []byte) {
	r := entry.Reader{Src: value}
	v.key, v.change, v.place, v.cells = key, r.Uvarint(), readPlace(&r), r.Sized()
	if len(r.Src) == 0 {
		return
	}
	v.readSections(&r)
	if r.Byte() == passSection {
		v.pass = r.Uvarint()
	}
}

// readSections reads what appendSections has appended.
func (v *version) readSections(r *entry.Reader) {
	if len(r.Src) > 0 && (r.Src[0] == aliasSection || r.Src[0] == sharedAliasSection) {
		v.shared = r.Byte() == sharedAliasSection
		v.alias = r.Sized()
	}
	if len(r.Src) > 0 && r.Src[0] == positionSection {
		r.Byte()
		v.position = readPosition(r)
	}
	if len(r.Src) > 0 && r.Src[0] == commitSection {
		r.Byte()
		v.commit = debezium.Commit{Micros: r.Uvarint(), Log: r.Uvarint()}
	}
}

func appendPosition(dst []byte, p debezium.Position) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(dst, p.Micros), p.Log)
}

func readPosition(r *entry.Reader) debezium.Position {
	return debezium.Position{Micros: r.Uvarint(), Log: r.Uvarint()}
}

func appendPlace(dst []byte, p place) []byte {
	dst = entry.AppendTime(dst, p.t)
	return binary.AppendUvarint(binary.AppendUvarint(dst, uint64(p.partition)), uint64(p.offset))
}

func readPlace(r *entry.Reader) (p place) {
	if t := r.Take(timeBytes); t != nil {
		p.t = entry.ReadTime(t)
	}
	p.partition, p.offset = int(r.Uvarint()), int64(r.Uvarint())
	return p
}

// fillRow sets the cells of a row. Their texts are views.
func fillRow(into *codecs.Columns, row int, cells []byte) {
	r := entry.Reader{Src: cells}
	for c := 0; len(r.Src) > 0; c++ {
		into.Cols[c].Set(row, r.Value())
	}
}
