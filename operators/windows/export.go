package windows

import (
	"leat/dataflow"
	"leat/operators/aggregates"
	"leat/operators/internal/entry"
)

// Divides implements dataflow.Divisible.
func (a *Aggregate) Divides() bool { return a.shared }

// Export implements dataflow.Divisible. For each part there are the ends of its first and last window, and its groups.
func (a *Aggregate) Export() []byte {
	a.Flush()
	a.gather()
	exported := make([]byte, 0, a.ChangedBytes())
	for _, s := range a.changed { // a copy takes no snapshots and closes no windows, so these are all
		for _, p := range s.parts {
			exported = a.List.Export(entry.AppendTime(entry.AppendTime(exported, p.first), p.last), p.Groups)
		}
		a.drop(s)
	}
	a.order, a.changed, a.dirty = nil, nil, nil
	return exported
}

// Import implements dataflow.Divisible.
func (a *Aggregate) Import(exported []byte) (err error) {
	read := a.spares.take(a.List)
	defer a.spares.keep(read)
	for len(exported) > 0 {
		if len(exported) < 16 {
			return entry.ErrDamaged
		}
		of := pane{entry.ReadTime(exported), entry.ReadTime(exported[8:])}
		if exported, err = a.List.Import(exported[16:], read.Groups); err != nil {
			return err
		}
		_ = a.Workers().Each(len(a.owners), read.Len(), func(owner int) error { // no task fails
			a.join(owner, of, read.Groups)
			return nil
		})
	}
	return nil
}

// join adds those of some partial results that belong to an owner.
func (a *Aggregate) join(number int, of pane, from *aggregates.Groups) {
	var p *part
	for slot := range uint32(from.Len()) {
		if dataflow.OwnerOf(from.Hash(slot), len(a.owners)) != number {
			continue
		}
		if p == nil {
			p = a.use(a.owner(number), place{pane: of})
		}
		into := a.owners[number].find(p, from.Hash(slot), from.Key(slot))
		a.List.Join(p.Groups, into, from.Partial(slot, 0))
		if a.Changes {
			p.Dirty.Add(into)
		}
	}
	if p != nil {
		a.owners[number].settle(a.List, p)
	}
}
