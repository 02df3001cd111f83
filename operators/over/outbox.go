package over

import (
	"encoding/binary"
	"errors"

	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators"
	"leat/operators/internal/entry"
)

// outbox emits the rows of a step. It stores those for which the output has no room, so that a step never has to be
// undone. They are under the empty key:
//
//	member   index in the step, u32 BE
//	value    retracted u8 | event time | length, cells | results
type outbox struct {
	refused *keyed.Multimap
	names   []string
	ofTable bool
	rows    []outgoing
	batch   dataflow.Batch
	dead    []operators.Rejected
}

// outgoing is a row on its way out. It is a dead letter if one of its results has failed.
type outgoing struct {
	retracted      bool
	time           dataflow.Time
	cells, results []byte
}

func (o *outgoing) append(dst []byte) []byte {
	dst = append(dst, 0)
	if o.retracted {
		dst[len(dst)-1] = 1
	}
	return append(entry.AppendSized(entry.AppendTime(dst, o.time), o.cells), o.results...)
}

func readOutgoing(text []byte) outgoing {
	in := entry.Reader{Src: text[9:]}
	o := outgoing{retracted: text[0] != 0, time: entry.ReadTime(text[1:]), cells: in.Sized()}
	o.results = in.Src
	return o
}

func (o *outbox) add(r outgoing) { o.rows = append(o.rows, r) }

// send emits the rows that have been added, or stores them.
func (o *outbox) send(out dataflow.Emitter) error {
	defer o.forget()
	sent, err := o.emit(out)
	for i := sent; i < len(o.rows); i++ {
		o.refused.Insert(nil, binary.BigEndian.AppendUint32(nil, uint32(i)), o.rows[i].append(nil))
	}
	return err
}

// retry emits some of the stored rows.
func (o *outbox) retry(out dataflow.Emitter) error {
	defer o.forget()
	var members [][]byte
	for member, value := range o.refused.Scan(nil, nil) {
		members = append(members, member)
		o.add(readOutgoing(value))
	}
	sent, err := o.emit(out)
	for _, member := range members[:sent] {
		o.refused.Delete(nil, member)
	}
	return err
}

func (o *outbox) forget() {
	clear(o.rows)
	o.rows = o.rows[:0]
}

// emit emits one batch with the first rows, and returns their number.
func (o *outbox) emit(out dataflow.Emitter) (sent int, err error) {
	for n := len(o.rows); n > 0; n /= 2 {
		o.fill(o.rows[:n])
		if len(o.batch.Selected) == 0 {
			dataflow.Worked(out)
		} else if err := out.Emit(&o.batch); errors.Is(err, dataflow.ErrFull) {
			continue
		} else if err != nil {
			return 0, err
		}
		operators.Report(o.dead, &o.batch, out)
		return n, nil
	}
	return 0, nil
}

func (o *outbox) fill(rows []outgoing) {
	b := &o.batch
	b.Source, b.Rows, b.Names, b.Indivisible = -1, len(rows), o.names, len(rows) == 1
	b.Selected, b.Times, b.Watermarks, b.Retracted, o.dead = b.Selected[:0], b.Times[:0], b.Watermarks[:0], nil, nil
	b.Columns.Reset(len(rows), len(o.names))
	if o.ofTable { // joins of tables expect the marks even if all rows are new
		b.Retracted = make([]bool, len(rows))
	}
	for i := range rows {
		r := &rows[i]
		b.Times, b.Watermarks = append(b.Times, r.time), append(b.Watermarks, dataflow.MinTime)
		if r.retracted {
			b.Retracted[i] = true
		}
		if reason := o.setColumns(i, r); reason == nil {
			b.Selected = append(b.Selected, int32(i))
		} else if !r.retracted {
			o.dead = append(o.dead, operators.Rejected{Row: i, Reason: string(reason)})
		}
	}
}

// setColumns sets a row of the batch, and returns the reason if one of its results has failed.
func (o *outbox) setColumns(at int, r *outgoing) (reason []byte) {
	columns := o.batch.Columns.Cols
	for in := (entry.Reader{Src: r.cells}); len(in.Src) > 0; columns = columns[1:] {
		columns[0].Set(at, in.Value())
	}
	results := entry.Reader{Src: r.results}
	for c := range columns {
		in := entry.Reader{Src: results.Sized()}
		if in.Src[0] == failed {
			return in.Src[1:]
		}
		columns[c].Set(at, in.Value())
	}
	return nil
}
