// Package epochoutput collects what the operators of a job produce during an epoch: results, late rows, dead letters,
// row counts, and the time spent in each plan step.
//
// Each worker writes to its own Buffer, in which the output of a batch can still be undone. The job then moves the
// buffers to the Output of the current epoch.
package epochoutput
