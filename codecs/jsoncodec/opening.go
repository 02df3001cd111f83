package jsoncodec

import "unsafe"

// opening is the first members of a record, which readOpenings reads together with those of other records.
type opening struct {
	found found
	base  *byte   // the record
	size  int     // of the record; readOpenings puts another limit there
	next  uintptr // address behind the comma after the last member that has been read
}

// open reads the first members of the next four records at the same time, as long as all of them have the remembered
// names and simple values.
func (d *Decoder) open(records [][]byte) {
	d.opened = 0
	places := d.root.order.places
	if !d.vectors || len(records) < len(d.openings) || len(places) == 0 || !d.lengths.vary(places) {
		return
	}
	for k := range d.openings {
		record := records[k]
		if len(record) == 0 || record[0] != '{' {
			return
		}
		d.openings[k].base, d.openings[k].size = &record[0], len(record)
	}
	d.taken, d.opened = readOpenings(&d.openings, &places[0], len(places))
}

// lengths finds out whether the values of a member differ in length from record to record. If not, readVectors alone is
// faster, because it predicts them.
type lengths struct {
	calls   int
	sum     uint64 // of the lengths at the last call that looked at them
	changes int
}

// vary returns false for a few of many calls, so that readVectors updates the lengths, and else what these have shown.
func (l *lengths) vary(places []place) bool {
	const period, looks = 64, 3
	at := l.calls % period
	l.calls++
	if at > looks {
		return l.changes == looks-1
	}
	sum := uint64(0)
	for i := range places {
		sum = sum*31 + places[i].last
	}
	if at <= 1 {
		l.changes = 0
	} else if sum != l.sum {
		l.changes++
	}
	l.sum = sum
	return at == looks && l.changes == looks-1
}

// resume decodes a record whose first members have been read.
func (d *Decoder) resume(b []byte) int {
	o := &d.openings[d.row%len(d.openings)]
	d.keep(b, o.found[:d.taken])
	return d.members(b, int(o.next-uintptr(unsafe.Pointer(o.base))), &d.root, d.opened, 1)
}
