// Package cuts makes a job emit results only when its inputs are consistent with each other.
//
// A cut is a set of offsets at which the inputs show a state that they really had at the same time. Package moments
// finds cuts. A cut is complete, or whole, once all inputs have reached it and no table is still being copied.
//
// A Follower stops the job's readers at one cut after another. CatchUp tells the job when it has reached a cut, or has
// read its initial backlog, and may emit changes. Rounds records in the checkpoint where the results of each cut end,
// so that readers of the results can stop there too.
package cuts
