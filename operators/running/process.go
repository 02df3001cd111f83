package running

import (
	"fmt"

	"leat/dataflow"
	"leat/dataflow/keyed"
)

// Process implements dataflow.Operator for an Aggregate with one owner. The batches of several sources take turns.
func (a *Aggregate) Process(input int, b *dataflow.Batch, out dataflow.Emitter) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return dataflow.ProcessAlone(a, input, b, &a.routes, out)
}

// Route implements dataflow.Receiver.
func (a *Aggregate) Route(_ int, b *dataflow.Batch, r *dataflow.Routes, _ dataflow.Emitter) error {
	if b.Lane() >= a.sources {
		return fmt.Errorf("source %d of %d", b.Lane(), a.sources)
	}
	a.Grouper.Route(a.compute, b, r)
	return nil
}

// Receive implements dataflow.Receiver.
func (a *Aggregate) Receive(number, _ int, b *dataflow.Batch, r *dataflow.Routes, out dataflow.Emitter) error {
	o, finished := a.owner(number), false
	if o.err != nil {
		return o.err
	}
	defer func() {
		if !finished && o.err == nil {
			o.err = dataflow.ErrInterrupted
		}
	}()
	o.gotRows = true
	o.relistChanges()
	o.prepare(b)
	o.fetch(r, b.Selected)
	for rows := b.Selected; len(rows) > 0 && o.err == nil; {
		rows = rows[a.addRows(o, b, r, rows[:min(len(rows), keyed.PrefetchedKeys)], out):]
	}
	o.Input.Release()
	o.deferred.batch = nil
	finished = true
	return o.err
}

// fetch reads the entries for some rows from the disk, unless the cache has their groups.
func (o *owner) fetch(routes *dataflow.Routes, rows []int32) {
	o.entries.Part(o.number).Fetch(func(yield func([]byte) bool) {
		for _, row := range rows {
			key := routes.Key(row)
			if _, cached := o.heads.Lookup(routes.Hashes[row], key); !cached && len(key) > 0 && !yield(key) {
				return
			}
		}
	})
}

// stepBytes is the growth of the cache after which addRows stops, so that a full cache is soon emptied.
const stepBytes = 256 << 10

// addRows adds the first of some rows to their groups, and returns their number.
func (a *Aggregate) addRows(
	o *owner, b *dataflow.Batch, routes *dataflow.Routes, rows []int32, out dataflow.Emitter,
) (n int) {
	o.trim()
	o.reserve(len(rows))
	if o.loading {
		o.entries.Part(o.number).Prefetch(func(yield func([]byte) bool) {
			for i := 0; i < len(rows) && yield(routes.Key(rows[i])); i++ {
			}
		})
	}
	r := rowOf{source: uint32(max(b.Lane(), 0)), operands: o.Input.Operands}
	used, keys, before, cached := 0, 0, o.variable(), len(o.groups)
	const minTries = 32
	others := 0 // rows at which continueSessions has stopped
	mayContinue := o.deferred.batch != nil && o.ttl > 0
	for ; n < len(rows) && o.variable()-before+int64(keys) < stepBytes && o.err == nil; n++ {
		if mayContinue {
			continued := o.continueSessions(routes, rows[n:], r.source)
			used += continued
			n += continued
			if n == len(rows) {
				break
			}
			others++
			mayContinue = others < minTries || 2*others < n // otherwise most groups would be looked up twice
		}
		row, reason := int(rows[n]), ""
		r.key, reason = a.KeyOf(o.compute, &o.Input, b, routes, rows[n])
		r.row, r.hash, r.t = rows[n], routes.Hashes[row], b.Times[row]
		r.retracted = b.Retracted != nil && b.Retracted[row]
		keys += len(r.key)
		if o.ttl > 0 {
			if r.watermark = b.Watermarks[row]; r.t < r.watermark && (reason != "" || !o.isWithin(&r)) {
				out.Late(b, row, r.t, r.t.Plus(int64(o.ttl)))
				continue
			}
		}
		if reason == "" && o.deferred.batch == nil {
			reason = a.EvaluateOperands(&o.Input, b, row)
		}
		if reason != "" {
			out.Dead(b, row, reason)
			continue
		}
		used++
		o.addCharged(&r, b)
	}
	placed := o.variable()
	o.addDeferred()
	if err := b.Charge(int(o.variable() - placed)); err != nil {
		o.err = err
	}
	o.compact()
	o.loading = 8*(len(o.groups)-cached) > n
	o.unflushed += max(0, o.variable()-before)
	if b.Source >= 0 {
		out.Used(used)
	}
	return n
}

// addCharged adds a row to its group, and charges what it adds to the state, see dataflow.Batch.Charge.
func (o *owner) addCharged(r *rowOf, b *dataflow.Batch) {
	n := o.load(r.hash, r.key)
	before := o.variable()
	if !o.groups[n].exists {
		before -= int64(len(r.key))
	}
	o.add(n, r)
	if err := b.Charge(int(o.variable() - before)); err != nil {
		o.err = err
	}
}
