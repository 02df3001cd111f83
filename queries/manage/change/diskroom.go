package change

import (
	"fmt"

	"leat/internal/fault"
	"leat/queries/output"
	"leat/queries/stored/catalogue"
)

// largeBackfill is the size, in bytes, from which deleting a backfill is worth giving up its replacement.
const largeBackfill = 16 << 20

// refusalForDisk returns a refusal if the backfill and the state of the new version of q have used up the disk of
// this node, which would soon refuse all producers. Otherwise it returns nil.
func (rb *rebuilder) refusalForDisk(q *catalogue.Query) (*catalogue.Refusal, error) {
	if rb.storage == nil || q.Rebuild.Handover.AllowLoss || rb.storage.Spare() > 0 {
		return nil, nil
	}
	if writer, err := rb.catalogue.Outdated(q); err != nil || writer != "" { // the old version cannot continue
		return nil, err
	}
	// Rows that have been trimmed do not count, because their space is about to be freed.
	bytes, err := rb.storage.BytesFrom(output.Results.Topic(q.Rebuild.ID), 0, 0)
	if fault.Retryable(err) { // after another error, the log does not exist yet
		return nil, err
	}
	next, err := rb.statuses.StatusOf(q.Rebuild, false)
	bytes += next.StateBytes
	if err != nil || bytes < largeBackfill {
		return nil, err
	}
	remedy := "the old spec keeps running: free disk space"
	if !q.Rebuild.HasDifference() { // which needs all rows of the backfill
		remedy += `, or limit the rows with "max_bytes" in "results"`
	}
	return &catalogue.Refusal{
		Losses: []string{fmt.Sprintf("the disk is almost full after %d MiB of recomputed rows and state, so the node "+
			"would refuse new records", bytes>>20)},
		Remedy: remedy,
	}, nil
}
