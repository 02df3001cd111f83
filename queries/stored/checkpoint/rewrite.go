package checkpoint

import "leat/log"

// Rewrite is the progress of a query with the last edit that changes the rows which its view already has.
type Rewrite struct {
	Edit uint64 `json:"edit"` // the catalogue.Version.RewriteEdit of the job that has claimed the query
	// Pending means that the view may still have rows of the spec before that edit.
	Pending bool `json:"pending,omitempty"`
	// End is Checkpoint.Whole when the rows had been written again; 0 if the query has no rounds.
	End log.Offset `json:"end,omitempty"`
}

// BeginRewrite is part of a claim. It does nothing unless edit is new to the checkpoint.
func (c *Checkpoint) BeginRewrite(edit uint64) {
	if edit > c.Rewrite.Edit {
		c.Rewrite = Rewrite{Edit: edit, Pending: c.Rows.Out > 0}
	}
}

// EndRewrite notes that the job has emitted all rows that differ from those of earlier jobs.
func (c *Checkpoint) EndRewrite() {
	if c.Rewrite.Pending && c.Whole != nil {
		c.Rewrite.End = *c.Whole
	}
	c.Rewrite.Pending = false
}

// HasRewritten reports whether the view has no rows from before an edit, and will get none.
func (c *Checkpoint) HasRewritten(edit uint64) bool {
	return edit == 0 || c.Completed || c.Rewrite.Edit >= edit && !c.Rewrite.Pending
}
