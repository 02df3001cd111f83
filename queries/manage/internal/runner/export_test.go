package runner

import "leat/queries/node/admission"

// NewJobLease returns a lease on the memory for the busy jobs of a Runner.
func NewJobLease(u *Runner) *admission.Lease { return u.buffers.jobs.NewLease() }
