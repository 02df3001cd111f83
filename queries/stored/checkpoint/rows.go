package checkpoint

// RowCounts count the rows of a query. At every checkpoint, In = Used + Filtered + Late + DeadLettered. LateWindows
// counts windows that were closed for rows used in others. FailedPanes counts grouped rows that became dead letters.
// Waiting counts the rows in Used that a step, such as "distinct", has not decided on.
type RowCounts struct {
	In           int64 `json:"in"`
	Used         int64 `json:"used"`
	Filtered     int64 `json:"filtered"`
	Late         int64 `json:"late"`
	DeadLettered int64 `json:"dead_lettered"`
	LateWindows  int64 `json:"late_windows"`
	Out          int64 `json:"out"`
	FailedPanes  int64 `json:"failed_panes,omitempty"`
	Waiting      int64 `json:"waiting,omitempty"`
}

// AllDead returns the number of dead letters if a query has had no other rows, else 0.
func (c *RowCounts) AllDead() int64 {
	if c.DeadLettered == c.In || c.Out == 0 && c.FailedPanes > 0 {
		return c.DeadLettered + c.FailedPanes
	}
	return 0
}

// Add adds other counts to c.
func (c *RowCounts) Add(d RowCounts) {
	c.In += d.In
	c.Used += d.Used
	c.Filtered += d.Filtered
	c.Late += d.Late
	c.DeadLettered += d.DeadLettered
	c.LateWindows += d.LateWindows
	c.Out += d.Out
	c.FailedPanes += d.FailedPanes
	c.Waiting += d.Waiting
}
