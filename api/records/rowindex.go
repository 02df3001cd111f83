package records

import (
	"bytes"
	"errors"
)

// The encoders of Avro and Protobuf index a row before they write it, and so does the check of a JSON Schema.
// The index of many short values is much larger than their text, so a request reserves memory for the largest index
// that it has needed so far.
const (
	// indexBytesPerValue includes the spare capacity of the index.
	indexBytesPerValue = 64
	// smallIndex is the size up to which an index is not counted.
	smallIndex = 256 << 10
	// maxIndexReservation keeps the estimate below what one request may hold, whatever the limit of a record is.
	maxIndexReservation = 128 << 20
)

// errNoIndex ends the reading of a file, which has to begin again after Encoding.awaitIndex.
var errNoIndex = errors.New("there is no spare memory for the index of a row")

// needIndex notes the size of the index of a row, and returns how many bytes of it are not reserved. Commas and
// brackets in strings count as values too.
func (e *Encoding) needIndex(row []byte) (missing int64) {
	if int64(len(row)) <= smallIndex/indexBytesPerValue {
		return 0
	}
	values := bytes.Count(row, []byte{','}) + bytes.Count(row, []byte{'['}) + bytes.Count(row, []byte{'{'})
	size := indexBytesPerValue * int64(values)
	if size > max(smallIndex, e.indexReserved) && (e.Codec.RowType() != nil || e.isEnforced) {
		// Doubling limits how often a file with growing rows is read.
		e.indexNeeded = min(max(size, 2*e.indexReserved), maxIndexReservation)
	}
	return e.indexNeeded - e.indexReserved
}

// reserveIndex reserves memory for the index of a row, and waits for it if necessary.
func (e *Encoding) reserveIndex(row []byte) error {
	if e.needIndex(row) == 0 {
		return nil
	}
	return e.awaitIndex()
}

// tryIndex is like reserveIndex, but returns false instead of waiting.
func (e *Encoding) tryIndex(row []byte) bool {
	if missing := e.needIndex(row); missing > 0 && !e.Memory.ReserveSpare(missing) {
		return false
	}
	e.indexReserved = e.indexNeeded
	return true
}

// awaitIndex reserves the memory that the last row has lacked.
func (e *Encoding) awaitIndex() error {
	if err := e.Memory.Reserve(e.indexNeeded - e.indexReserved); err != nil {
		return err
	}
	e.indexReserved = e.indexNeeded
	return nil
}
