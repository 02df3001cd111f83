package grouping

import (
	"leat/codecs"
	"leat/dataflow"
	"leat/operators"
)

// Route sets the key and the hash of each selected row, for dataflow.Receiver.Route. compute is nil if the batch has
// all key columns. Route does not change g, does not use r.Prepared, and rejects no row.
//
// A key that is long or cannot be computed is left out of r, and KeyOf evaluates it again. This limits the memory of r,
// and keeps the dead letters of a batch in the order of their rows.
func (g *Grouper) Route(compute *operators.Compute, b *dataflow.Batch, r *dataflow.Routes) {
	if !compute.IsEmpty() {
		compute.Widen(b)
	} else if len(g.keys)*codecs.IntKeyBytes <= maxLingering && r.SetIntegers(b, g.keys) {
		return
	}
	for _, row := range b.Selected {
		keys, computed := r.Keys(), 0
		from := len(keys)
		if compute != nil {
			var err error
			if computed, err = compute.AddRow(b, int(row)); err != nil {
				compute.ClearRow(b, int(row))
				r.Add(row, keys)
				continue
			}
		}
		for _, c := range g.keys {
			keys = codecs.AppendKey(keys, b.Columns.Cols[c].Value(int(row)))
		}
		if len(keys)-from <= maxLingering && computed <= maxLingering {
			r.Add(row, keys)
			continue
		}
		r.Add(row, keys[:from])
		r.Hashes[row] = codecs.KeyHash(keys[from:])
		if computed > maxLingering {
			compute.ClearRow(b, int(row))
		}
	}
}

// KeyOf returns the key of a row in dataflow.Receiver.Receive, or the reason for its dead letter. compute is the same
// as for Route. The hash of the key is r.Hashes[row], and the key is valid until the next call with in.
func (g *Grouper) KeyOf(
	compute *operators.Compute, in *Input, b *dataflow.Batch, r *dataflow.Routes, row int32,
) (key []byte, reason string) {
	if key = r.Key(row); len(key) > 0 {
		return key, ""
	}
	if compute != nil { // it writes only the cells of this row, which no other owner reads
		reason = g.ComputeKey(compute, in, b, int(row))
	} else {
		reason = g.EvaluateKey(in, b, int(row))
	}
	return in.Key, reason
}
