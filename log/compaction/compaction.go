// Package compaction removes the records of a partition that a newer one with the same key replaces.
package compaction

import (
	"cmp"
	"hash/maphash"
	"sort"

	"leat/log"
)

// Options say what Run may change.
type Options struct {
	// Until and RaftIndex bound the segments that are compacted, see log.Partition.Sealed.
	Until     log.Offset
	RaftIndex log.RaftIndex
	// Deletions is the offset below which records without a value are removed too, if they are the last ones of their
	// keys.
	Deletions log.Offset
	// Aborted reports whether a record belongs to an aborted transaction or is its marker; nil = none does. Such a record
	// replaces nothing, and is removed. No transaction with records before Until may still be open.
	Aborted func(log.Offset) bool
	// Keys is how many keys are kept in memory, 0 = 4 million. With more keys, each Run compacts a part of the segments.
	Keys int
	// Pace is called after that many bytes were read or written. An error ends the run.
	Pace func(bytes int) error
}

const defaultKeys = 4 << 20

// Run compacts sealed segments: of each key in them, the newest record remains. It returns the disk space that it
// freed.
//
// The segments up to Sealed.Compact have only one record of each key already. So it is enough to know the keys of the
// segments after that.
func Run(p *log.Partition, o Options) (freedBytes int64, err error) {
	o.Keys = cmp.Or(o.Keys, defaultKeys)
	if o.Aborted == nil {
		o.Aborted = func(log.Offset) bool { return false }
	}
	sealed := p.Sealed(o.Until, o.RaftIndex)
	i := sort.Search(len(sealed.Ends), func(i int) bool { return sealed.Ends[i] > sealed.Compact })
	if i == len(sealed.Ends) && o.Deletions == 0 {
		return 0, nil
	}
	k := keys{seeds: [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}, newest: make(map[keyHash]log.Offset)}
	end := sealed.Compact
	for ; i < len(sealed.Ends) && len(k.newest) < o.Keys; i++ {
		if err := k.add(p, end, sealed.Ends[i], &o); err != nil {
			return 0, err
		}
		end = sealed.Ends[i]
	}
	return p.Rewrite(log.Rewriting{End: end, Pace: o.Pace, Drop: func(r *log.Record) bool {
		return k.replaced(r) || r.Key != nil && r.Null() && r.Offset < o.Deletions || o.Aborted(r.Offset)
	}})
}

// keyHash is 128 bits long, so that two keys never have the same.
type keyHash [2]uint64

// keys has the offset of the newest record of each key in a part of a partition.
type keys struct {
	seeds  [2]maphash.Seed
	newest map[keyHash]log.Offset
}

func (k *keys) hash(key []byte) keyHash {
	return keyHash{maphash.Bytes(k.seeds[0], key), maphash.Bytes(k.seeds[1], key)}
}

// add adds the records from one offset to another.
func (k *keys) add(p *log.Partition, from, to log.Offset, o *Options) error {
	const readBytes = 256 << 10
	var buf []byte
	for from < to {
		from = max(from, p.First()) // Aborted does not know trimmed records
		frames, err := p.Read(from, readBytes, buf)
		if err != nil {
			return err
		}
		records := frames.Records(from)
		for r, ok := records.Next(); ok && r.Offset < to; r, ok = records.Next() {
			if r.Key != nil && !o.Aborted(r.Offset) {
				k.newest[k.hash(r.Key)] = r.Offset
			}
		}
		if err := records.Err(); err != nil {
			return err
		}
		if err := o.Pace(frames.SizeBytes()); err != nil {
			return err
		}
		buf, from = frames.Bytes(), frames.Next()
	}
	return nil
}

// replaced reports whether there is a newer record with the key.
func (k *keys) replaced(r *log.Record) bool {
	if r.Key == nil {
		return false
	}
	newest, found := k.newest[k.hash(r.Key)]
	return found && newest > r.Offset
}
