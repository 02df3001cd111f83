// Package cuts makes a job emit results only when its inputs are consistent with each other.
//
// A cut is a set of offsets that form a consistent snapshot of the inputs. Package moments finds cuts. A cut is
// complete (also called whole) once all inputs have reached it and no table is still being copied.
//
// A Follower stops the job's partition readers at each cut in turn. CatchUp tells the job when it may emit changes:
// after reaching a cut, or after reading its initial backlog. Rounds stores in the checkpoint the offset at which each
// cut's results end, so that downstream queries can stop there too.
package cuts
