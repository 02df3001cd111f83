package joins

import (
	"bytes"

	"leat/dataflow"
)

// hotBucket joins a bucket of a spilledWindows that is too large for the workbench. The list 'w' has both sides mixed,
// so it first copies the records to the lists 'L' and 'R', from which a hotJoin can read one side repeatedly.
//
// The copies are scratch data, and are discarded after a restart. The bucket stays in 'w' until all its joined rows
// have been made, and is then released at once: the rest of a bucket would look like rows without partners.
type hotBucket struct {
	*spilledWindows
	last  []byte // key of the last record that has been copied
	tried sideCounts
	join  *hotJoin // nil while records are copied
}

// copyList returns the name of the list with the copies of a side.
func copyList(side int) []byte { return []byte{"LR"[side]} }

// advance takes a step, and reports whether the bucket has been released.
func (b *hotBucket) advance() (done bool) {
	if b.join == nil {
		b.copySome()
		return false
	}
	if !b.join.step() {
		return false
	}
	b.rows = b.disk.lists.Truncate([]byte{'w'}, b.last)
	b.tally.unreported.take(&b.tried)
	b.tally.unreported.take(&b.join.unmatched)
	return true
}

// copySome copies the records that have been taken, and takes the next ones.
func (b *hotBucket) copySome() {
	for _, record := range b.taken {
		r := b.rowOf(record)
		b.countSpilled(&b.tried, &r)
		b.copies[r.lane.side].Add(record.key, record.contents)
	}
	for _, q := range b.copies {
		q.EndRun()
	}
	b.last = bytes.Clone(b.taken[len(b.taken)-1].key)
	b.rows.Pass()
	b.takeBucket(b.last[:bucketBytes], b.disk.pieceBytes())
	if len(b.taken) == 0 {
		b.join = newHotJoin(b.Join, b, nil)
	}
}

func (b *hotBucket) isDue(rowView) bool { return true }

func (b *hotBucket) contenders() rowReader { return b.dueRows(Left) }

func (b *hotBucket) partners(side int, _, _ dataflow.Time) rowReader { return b.dueRows(side) }

func (b *hotBucket) dueRows(side int) rowReader {
	q := b.disk.lists.QueueFrom(copyList(side), b.last[:bucketBytes]) // skips the deleted copies of earlier buckets
	return func(take func(rowView) bool) (more bool) {
		defer q.Pass()
		for key, contents, found := q.First(); found; key, contents, found = q.First() {
			if !take(b.rowOf(windowRecord{key, contents})) {
				return true
			}
			q.Take()
		}
		return false
	}
}
