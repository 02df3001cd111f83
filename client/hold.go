package client

import (
	"fmt"
	"time"
)

// Hold is an open transaction of a producer that keeps the readers of a partition waiting.
type Hold struct {
	Partition  int    `json:"partition"`
	Records    int64  `json:"records"`          // that cannot be read yet, including those of other producers
	ID         string `json:"transactional_id"` // empty if the token does not cover it
	StartedMs  int64  `json:"started_ms"`
	DeadlineMs int64  `json:"deadline_ms"` // when it is aborted, unless its producer has ended it
}

// String describes the hold in one sentence.
func (h Hold) String() string {
	subject := fmt.Sprintf("open transaction %q", h.ID)
	if h.ID == "" {
		subject = "an open transaction"
	}
	return fmt.Sprintf("%s holds back the newest records (%d in partition %d), until %s at the latest",
		subject, h.Records, h.Partition, time.UnixMilli(h.DeadlineMs).UTC().Format(time.RFC3339))
}
