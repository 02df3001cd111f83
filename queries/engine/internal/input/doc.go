// Package input reads the source partitions of a job in batches, and chooses which partition to read next.
//
// It also decides where a new query starts, notices topics that have grown or been replaced, and records the read
// positions in checkpoints.
//
// The partitions of all topics of a plan are numbered consecutively, in the order of Sources.Readers. The methods of
// Sources and Scheduler identify a partition by that number, in a parameter called source. By contrast, Reader.Input
// identifies a whole input, by its index in Plan.Sources.
package input
