package difference

import (
	"slices"

	"leat/codecs"
	"leat/log"
	"leat/operators"
	"leat/queries/sink"
	"leat/queries/stored/catalogue"
)

// withdrawals makes the records that withdraw rows of an old version, in the form that a job gives its own: the
// members that follow from the key have their values, and the others are null.
type withdrawals struct {
	members []string // of a withdrawal; nil if it has the whole row
	fixed   []bool   // by member: it has the value of the old row

	values     [][]byte // by member; reused
	key, value []byte   // reused
}

// newWithdrawals uses the members of the next version if the key stays, so that the withdrawals fit its schema.
func newWithdrawals(old, next *catalogue.Query) *withdrawals {
	before, after := old.Parsed.Rows, next.Parsed.Rows
	if before.Members == nil || !changes(old) {
		return &withdrawals{}
	}
	w := &withdrawals{members: before.Members}
	if !next.Handover.Difference.Rekeyed && after.Members != nil {
		w.members = after.Members
	}
	w.members = slices.DeleteFunc(slices.Clone(w.members), func(m string) bool { return m == operators.WithdrawnMember })
	fixed := before.FixedMembers()
	for _, name := range w.members {
		at := slices.Index(before.Members, name)
		w.fixed = append(w.fixed, at >= 0 && fixed[at])
	}
	w.values = make([][]byte, len(w.members))
	return w
}

// add adds the withdrawal of a row to a block.
func (w *withdrawals) add(b *log.Block, r *sink.SweptRow) {
	w.key = append(append(w.key[:0], 0, operators.WithdrawnKey), r.Key...)
	if w.members == nil {
		row := codecs.ObjectValue(string(r.Value))
		w.value = codecs.AppendJSONWith(w.value[:0], row, operators.WithdrawnMember, codecs.BoolValue(true))
	} else {
		w.value = w.appendMembers(w.value[:0], r.Value)
	}
	b.Add(w.key, w.value)
}

func (w *withdrawals) appendMembers(dst, row []byte) []byte {
	clear(w.values)
	codecs.EachPart(row, func(name, value []byte) {
		if at := slices.Index(w.members, string(name)); at >= 0 && w.fixed[at] {
			w.values[at] = value
		}
	})
	dst = append(dst, '{')
	for i, name := range w.members {
		dst = append(codecs.AppendJSONString(dst, name), ':')
		if w.values[i] == nil {
			dst = append(dst, "null"...)
		}
		dst = append(append(dst, w.values[i]...), ',')
	}
	return append(dst, `"`+operators.WithdrawnMember+`":true}`...)
}
