package runner

import "leat/queries/node/admission"

// NewJobLease returns a lease on the memory for the busy jobs of a Runner.
func NewJobLease(runs Runs) *admission.Lease { return runs.(*Runner).buffers.jobs.NewLease() }
