package postgres

import (
	"encoding/binary"
	"errors"

	"github.com/jackc/pglogrepl"
)

// The sizes of the messages of the replication protocol, with the byte for their type.
const (
	keepaliveBytes  = 18
	dataHeaderBytes = 25 // before a message of pgoutput
)

// postgresEpochUs is the Unix time from which Postgres counts.
const postgresEpochUs = 946_684_800_000_000

var errMalformed = errors.New("the stream of changes has a malformed message")

// decoder reads the messages that occur for every row and every transaction. Unlike pglogrepl.Parse, which reads the
// others, it does not allocate. After the end of the message it returns zeros and sets failed.
type decoder struct {
	rest   []byte
	failed bool
}

func (d *decoder) bytes(n int) []byte {
	if n < 0 || n > len(d.rest) {
		d.rest, d.failed = nil, true
		return nil
	}
	b := d.rest[:n:n]
	d.rest = d.rest[n:]
	return b
}

// integer reads an unsigned integer of some bytes.
func (d *decoder) integer(size int) (n uint64) {
	for _, b := range d.bytes(size) {
		n = n<<8 | uint64(b)
	}
	return n
}

func (d *decoder) byte() byte { return byte(d.integer(1)) }

// tuple is a row in a message. It refers to the memory of that message.
type tuple struct {
	texts [][]byte // nil for NULL, and for the columns in unchanged
	// unchanged has the positions of the columns that Postgres has not sent, because their values are stored out of line
	// (TOAST) and an update has left them alone.
	unchanged []int
}

func (t *tuple) reset() { t.texts, t.unchanged = t.texts[:0], t.unchanged[:0] }

func (d *decoder) tuple(t *tuple) {
	for i := range int(d.integer(2)) {
		var text []byte
		switch d.byte() {
		case pglogrepl.TupleDataTypeText:
			text = d.bytes(int(d.integer(4)))
		case pglogrepl.TupleDataTypeToast:
			t.unchanged = append(t.unchanged, i)
		case pglogrepl.TupleDataTypeNull:
		default:
			d.failed = true
		}
		t.texts = append(t.texts, text)
	}
}

// rows reads the rows of an insert, update or delete. A row that the message does not have gets no texts.
func (d *decoder) rows(before, after *tuple) {
	before.reset()
	after.reset()
	for len(d.rest) > 0 {
		if d.byte() == 'N' {
			d.tuple(after)
		} else { // only the key, or the whole row if the replica identity is FULL
			d.tuple(before)
		}
	}
}

// nextMessage splits a batch, see replication.
func nextMessage(batch []byte) (message, rest []byte) {
	end := 4 + binary.BigEndian.Uint32(batch)
	return batch[4:end], batch[end:]
}
