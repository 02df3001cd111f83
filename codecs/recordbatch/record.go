package recordbatch

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"

	"leat/log"
)

// decoder reads records.
type decoder struct {
	rest       kbin.Reader
	firstMs    int64 // timestamp that the records count from
	appendTime bool  // their timestamps are dropped
	limit      int

	attributes []byte // buffers
	headers    log.Headers
	null       []int
}

// fields are those of a record, besides its headers, which are in the decoder.
type fields struct {
	key, value  []byte
	ms          int64
	offsetDelta int32 // some clients leave it at 0
	irregular   bool  // it has attributes, or null has another length than -1, which not all clients accept
}

// record returns record number i of the batch. It is valid until the next call.
func (d *decoder) record(i int32) (log.Record, error) {
	r, ok := d.plainRecord()
	if !ok {
		if err := d.read(&r); err != nil {
			return log.Record{}, fmt.Errorf("%w: record %d", err, i)
		}
	}
	return d.stored(&r), nil
}

// stored returns the record that was read last as the log has it.
func (d *decoder) stored(r *fields) log.Record {
	o := log.Origin{TimestampMs: -1, EmptyValue: r.value != nil && len(r.value) == 0, NullHeaders: d.null}
	if !d.appendTime {
		o.TimestampMs = max(r.ms, -1)
	}
	d.attributes = log.AppendAttributes(d.attributes[:0], o)
	return log.Record{Key: r.key, Value: r.value, Headers: d.headers, Attributes: d.attributes}
}

// read reads the next record.
func (d *decoder) read(r *fields) error {
	in := kbin.Reader{Src: d.rest.VarintBytes()}
	attributes := in.Int8() // no version uses them
	*r = fields{ms: d.firstMs + in.Varlong(), offsetDelta: in.Varint(), irregular: attributes != 0}
	r.key, r.value = r.bytes(&in), r.bytes(&in)
	err := d.readHeaders(&in, r)
	if err == nil && len(in.Src) > 0 {
		err = ErrInvalid
	}
	return err
}

// bytes reads bytes with their length in front, or null.
func (r *fields) bytes(in *kbin.Reader) []byte {
	size := in.Varint()
	if size < 0 {
		r.irregular = r.irregular || size != -1
		return nil
	}
	return in.Span(int(size))
}

// readHeaders reads the headers of a record into d.headers and d.null.
func (d *decoder) readHeaders(in *kbin.Reader, r *fields) error {
	d.headers, d.null = d.headers[:0], d.null[:0]
	room := d.limit - len(r.key) - len(r.value)
	count := int(in.Varint())
	if count < 0 || count > len(in.Src)/2 {
		return ErrInvalid
	}
	for i := range count {
		name, value := r.bytes(in), r.bytes(in)
		if name == nil {
			return ErrInvalid
		}
		if len(d.headers)+len(name)+len(value) > room {
			return ErrTooLarge
		}
		if value == nil {
			d.null = append(d.null, i)
		}
		d.headers = d.headers.Append(name, value)
	}
	switch {
	case !in.Ok():
		return ErrInvalid
	case len(d.headers) > room:
		return ErrTooLarge
	}
	return nil
}

// plainRecord is a faster read for the usual record, which is valid and has no headers. For other records it returns
// false and reads nothing.
func (d *decoder) plainRecord() (r fields, ok bool) {
	b := d.rest.Src
	size, at := shortVarint(b, 0)
	if size < minRecord-1 || size > len(b)-at || b[at] != 0 {
		return r, false
	}
	b = b[:at+size]
	delta, at := shortVarint(b, at+1)
	offset, at := shortVarint(b, at)
	keySize, at := shortVarint(b, at)
	valueSize, valueAt := shortVarint(b, at+max(keySize, 0))
	if keySize < -1 || valueSize < 0 || valueAt+valueSize != len(b)-1 || b[len(b)-1] != 0 ||
		max(keySize, 0)+valueSize > d.limit {
		return r, false
	}
	if keySize >= 0 {
		r.key = b[at : at+keySize]
	}
	r.value, r.ms, r.offsetDelta = b[valueAt:len(b)-1], d.firstMs+int64(delta), int32(offset)
	d.rest.Src, d.headers, d.null = d.rest.Src[len(b):], d.headers[:0], d.null[:0]
	return r, true
}

// shortVarint reads a zigzag varint of up to four bytes at a position, and returns the position after it. If there is
// none, that position is beyond the end of b.
func shortVarint(b []byte, at int) (n, end int) {
	for shift := 0; at < len(b) && shift < 28; shift += 7 {
		next := int(b[at])
		n, at = n|next&0x7F<<shift, at+1
		if next < 0x80 {
			return n>>1 ^ -(n & 1), at
		}
	}
	return 0, len(b) + 1
}
