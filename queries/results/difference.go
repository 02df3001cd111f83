package results

import (
	"leat/log"
	"leat/log/bus"
	"leat/queries/sink"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// Difference is the document "difference/{id}" in the shard of a version that has a catalogue.Difference. The records
// From to End of that log turn the rows of the predecessor into those of the version. Package difference writes it.
//
// Its version is a fence. Each attempt begins by writing the document, so records of an earlier attempt cannot be mixed
// in. Records outside the range belong to attempts that did not finish. Once Done is set, nothing changes.
type Difference struct {
	From log.Offset `json:"from"`
	Rows log.Offset `json:"rows"` // the records before this offset are withdrawals
	End  log.Offset `json:"end"`
	Done bool       `json:"done,omitempty"`
}

// StartOf returns the offset of the first record that a sink of v writes.
func (d Difference) StartOf(v *catalogue.Query, to *sink.Sink) log.Offset {
	if v.OmitsWithdrawalsOfDifference(to) {
		return d.Rows
	}
	return d.From
}

// DifferenceKey returns the key of the document that stores the Difference of a version.
func DifferenceKey(id string) string { return "difference/" + id }

// LoadDifference returns the Difference of v and the version of its document. If v needs none, it is empty and done.
func LoadDifference(docs bus.DocReader, v *catalogue.Query) (d Difference, version uint64, err error) {
	if !v.HasDifference() {
		return Difference{Done: true}, 0, nil
	}
	return bus.LoadDoc[Difference](docs, v.Shard, DifferenceKey(v.ID))
}

// AwaitsDifference reports whether a difference of q that is not done needs the results of the version with an ID. That
// includes the rows that correct alarms, which a version writes to its own results just before it takes over.
func AwaitsDifference(docs bus.DocReader, q *catalogue.Query, id string) (bool, error) {
	if q.ID == id && q.Handover != nil && q.Handover.Alarms != nil {
		if saved, _, err := checkpoint.Load(docs, q.Shard, id); err != nil || q.AwaitsTakeover(&saved) {
			return true, err
		}
	}
	versions := q.Versions()
	for i, v := range versions {
		// A rebuild has not begun to replace the current version, whose view survives trims.
		if v.ID != id && (i == 0 || versions[i-1].ID != id || v.Role == catalogue.Building) {
			continue
		}
		if d, _, err := LoadDifference(docs, v); err != nil || !d.Done {
			return true, err
		}
	}
	return false, nil
}
