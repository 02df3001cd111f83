package output

import (
	"leat/log"
	"leat/log/bus"
)

// StartOfLast returns the offset from which a partition has its last n records before end. It reads only if the
// partition has hidden records, and crosses a range of them in steps that double.
func StartOfLast(topics Reader, topic string, p bus.Partition, end log.Offset, n int64) (log.Offset, error) {
	if p.Hidden == 0 {
		return max(p.First, end-log.Offset(n)), nil
	}
	var buf []byte
	for step := n; n > 0 && end > p.First; {
		from, found := max(p.First, end-log.Offset(step)), int64(0)
		for at := from; at < end && found <= n; {
			frames, err := topics.Read(topic, p.Partition, at, probeBytes, buf)
			if err != nil {
				return 0, err
			}
			for f := range frames.All() {
				found += max(0, int64(min(end, f.Base+log.Offset(f.Block.Count))-max(at, f.Base)))
			}
			at, buf = frames.Next(), frames.Bytes()
			if frames.Empty() {
				break
			}
		}
		if found > n {
			step = max(n, step/2)
		} else {
			end, n, step = from, n-found, 2*step
		}
	}
	return max(p.First, end), nil
}

// probeBytes is the size of a read that only counts records.
const probeBytes = 16 << 10
