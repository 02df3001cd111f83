// Package eventtime advances a job's event time while its input partitions are idle, and computes the value of now().
//
// The watermark of a job is the minimum over its partitions, so a partition without records would hold it back. A
// Tracker gives such a partition an idle marker, which raises its watermark, in three cases:
//
//   - The partition has reached its "idle_timeout" (idle.go).
//   - The upstream query that writes the topic guarantees that no older rows will come (upstream.go).
//   - The event time is the append time, and the log time has advanced (logtime.go).
//
// A NowKeeper computes now(), the time up to which the job has read all changes of its sources.
package eventtime
