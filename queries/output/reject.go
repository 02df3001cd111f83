package output

// Reject is a record of the log Late or Dead: a late row, or a dead letter.
type Reject struct {
	Topic string `json:"topic"`
	// Partition and Offset are nil if the row is a group, has been joined, or was refused by a sink. Value is then the
	// row as JSON.
	Partition *int64 `json:"partition"`
	Offset    *int64 `json:"offset"`
	Stage     string `json:"stage,omitempty"` // the member of "with" that has rejected the row
	// Table is the name of the SQL table that was reading the record. Only a plan that runs once sets it.
	Table string `json:"table,omitempty"`

	// These are the times of a late row, in milliseconds.
	EventTime   int64 `json:"event_time,omitempty"`
	Watermark   int64 `json:"watermark,omitempty"`
	WindowStart int64 `json:"window_start,omitempty"`
	WindowEnd   int64 `json:"window_end,omitempty"`

	// These say what has failed for a dead letter, and why.
	Operator string `json:"operator,omitempty"`
	Reason   string `json:"reason,omitempty"`

	Value []byte `json:"value_b64"`
}
