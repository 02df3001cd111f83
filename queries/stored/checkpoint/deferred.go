package checkpoint

import (
	"encoding/json"

	"leat/log/bus"
)

// DeferredState describes the last epoch whose state has been saved, in the checkpoint of a later one.
type DeferredState struct {
	// These five are the members of that epoch's checkpoint.
	Sources    []SourceProgress        `json:"sources"`
	Rows       RowCounts               `json:"rows"`
	StateBytes int64                   `json:"state_bytes"`
	Steps      map[string]StepProgress `json:"steps,omitempty"`
	Advanced   *int64                  `json:"advanced,omitempty"`
	// Incomplete means that some of the records since then have been deleted, and Sources has been moved past them.
	Incomplete bool `json:"incomplete,omitempty"`
	// KeepsLate means that the temporal joins have kept the late rows of their tables since then. Releases up to
	// 0.7 dropped them.
	KeepsLate bool `json:"keeps_late,omitempty"`
	// Checksum is the CRC-32C of the values of all results since then.
	Checksum uint32 `json:"checksum"`
	// Origin is engine.Config.Origin of the job that has written them.
	Origin json.RawMessage `json:"origin,omitempty"`
}

// Replayed returns, by partition, the records of a source that a job would read again if it started from the
// checkpoint.
func (c *Checkpoint) Replayed(source int) map[int32]bus.OffsetRange {
	if c.Deferred == nil || source >= len(c.Sources) {
		return nil
	}
	ranges := map[int32]bus.OffsetRange{}
	for number, saved := range c.Deferred.Sources[source].Partitions {
		if to := c.Sources[source].Partitions[number].Offset; saved.Offset < to {
			ranges[int32(number)] = bus.OffsetRange{From: saved.Offset, To: to}
		}
	}
	return ranges
}

// SavedEpoch returns the checkpoint at which the logs of the state are, as far as the operators depend on it.
func (c *Checkpoint) SavedEpoch() *Checkpoint {
	d := c.Deferred
	if d == nil {
		return c
	}
	at := *c
	at.Sources, at.Rows, at.StateBytes, at.Steps, at.Deferred = d.Sources, d.Rows, d.StateBytes, d.Steps, nil
	at.Advanced = d.Advanced
	return &at
}
