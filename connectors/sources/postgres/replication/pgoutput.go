package replication

import (
	"encoding/binary"
	"errors"

	"github.com/jackc/pglogrepl"
)

// Message sizes in the replication protocol, including the type byte.
const (
	keepaliveBytes  = 18
	dataHeaderBytes = 25 // the size of the XLogData header, which precedes each pgoutput message
)

// postgresEpochUs is the epoch of Postgres timestamps, 2000-01-01, as Unix time in microseconds.
const postgresEpochUs = 946_684_800_000_000

// ErrMalformed is the error for a message that cannot be decoded.
var ErrMalformed = errors.New("the stream of changes has a malformed message")

// Message is a message of the replication protocol. It points into the buffer that was passed to Next.
type Message struct {
	// Data is a message of pgoutput, beginning with its type. It is nil for a keepalive.
	Data []byte
	// WALEnd and ReplyRequested are set only for a keepalive. WALEnd is how far Postgres has read its WAL.
	WALEnd         pglogrepl.LSN
	ReplyRequested bool
}

// Next returns the first message of a batch from Stream.Batches, and the rest of the batch.
func Next(batch []byte) (m Message, rest []byte, err error) {
	end := 4 + binary.BigEndian.Uint32(batch)
	switch message := batch[4:end]; {
	case len(message) > dataHeaderBytes && message[0] == pglogrepl.XLogDataByteID:
		m.Data = message[dataHeaderBytes:]
	case len(message) == keepaliveBytes && message[0] == pglogrepl.PrimaryKeepaliveMessageByteID:
		m.WALEnd, m.ReplyRequested = pglogrepl.LSN(binary.BigEndian.Uint64(message[1:])), message[keepaliveBytes-1] != 0
	default:
		err = ErrMalformed
	}
	return m, batch[end:], err
}

// Begin is the message with which a transaction begins.
type Begin struct {
	CommitLSN pglogrepl.LSN // where the transaction's commit record begins
	TimeUs    int64         // commit time, in microseconds since the Unix epoch
	Xid       uint32
}

// ParseBegin decodes a Begin message.
func ParseBegin(data []byte) (Begin, error) {
	d := decoder{rest: data[1:]}
	b := Begin{pglogrepl.LSN(d.integer(8)), int64(d.integer(8)) + postgresEpochUs, uint32(d.integer(4))}
	return b, d.err()
}

// ParseCommit decodes a Commit message, and returns the end of the commit record.
func ParseCommit(data []byte) (end pglogrepl.LSN, _ error) {
	d := decoder{rest: data[1:]}
	d.bytes(1 + 8) // skip the flags, and the commit LSN, which the Begin message also has
	end = pglogrepl.LSN(d.integer(8))
	return end, d.err()
}

// IsTransactional reports whether a logical decoding message belongs to a transaction.
func IsTransactional(data []byte) (bool, error) {
	d := decoder{rest: data[1:]}
	transactional := d.byte() != 0
	return transactional, d.err()
}

// RelationID returns the OID of the table of an Insert, Update or Delete message, or 0 if the message is too short.
func RelationID(data []byte) uint32 {
	d := decoder{rest: data[1:]}
	return uint32(d.integer(4))
}

// ParseRows decodes the old and the new row of an Insert, Update or Delete message. A row that the message does not
// have is left empty.
func ParseRows(data []byte, before, after *Tuple) error {
	d := decoder{rest: data[1:]}
	d.bytes(4) // skip the table's OID, which RelationID returns
	before.reset()
	after.reset()
	for len(d.rest) > 0 {
		if d.byte() == 'N' {
			d.tuple(after)
		} else { // the old row: only its key, or all columns if the replica identity is FULL
			d.tuple(before)
		}
	}
	return d.err()
}

// decoder reads the frequent messages: those for rows and transactions. Unlike pglogrepl.Parse, which reads the others,
// it does not allocate. Reading past the end returns zeros and sets failed.
type decoder struct {
	rest   []byte
	failed bool
}

func (d *decoder) err() error {
	if d.failed {
		return ErrMalformed
	}
	return nil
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

// integer reads a big-endian unsigned integer of size bytes.
func (d *decoder) integer(size int) (n uint64) {
	for _, b := range d.bytes(size) {
		n = n<<8 | uint64(b)
	}
	return n
}

func (d *decoder) byte() byte { return byte(d.integer(1)) }

func (d *decoder) tuple(t *Tuple) {
	for i := range int(d.integer(2)) {
		var text []byte
		switch d.byte() {
		case pglogrepl.TupleDataTypeText:
			text = d.bytes(int(d.integer(4)))
		case pglogrepl.TupleDataTypeToast:
			t.Unchanged = append(t.Unchanged, i)
		case pglogrepl.TupleDataTypeNull:
		default:
			d.failed = true
		}
		t.Texts = append(t.Texts, text)
	}
}
