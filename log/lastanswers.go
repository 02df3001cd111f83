package log

// lastAnswers has the last results of FirstAtTime and OffsetKeeping that needed a file. In a busy shard, retention
// repeats these calls every second for each partition. With these results, it reads no files of the idle ones. The zero
// value has no results.
type lastAnswers struct {
	time     timeBound
	position filePosition
	frame    Offset // the first offset of the frame at position
}

// timeBound says that offset is the result of FirstAtTime for all times in [fromMs, untilMs). The records before offset
// are older than fromMs, and the record at offset has the append time untilMs-1. Appends do not change that.
type timeBound struct {
	fromMs, untilMs int64
	offset          Offset
	cuts            int // layout.cuts for which it is valid
}

// filePosition is a byte in a segment.
type filePosition struct {
	segment Offset // its base
	pos     int64  // above 0
	cuts    int    // layout.cuts for which it is valid
}

// knownAtTime returns the last result of FirstAtTime, and whether it is also the result for timeMs.
func (l *layout) knownAtTime(timeMs int64) (timeBound, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	b := l.answers.time
	return b, b.fromMs <= timeMs && timeMs < b.untilMs && b.offset >= l.first && b.cuts == l.cuts && !l.closed
}

func (l *layout) noteTime(b timeBound) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.answers.time = b
}

// knownAtPosition returns the last result of OffsetKeeping, or First if that is higher. It also reports whether that
// result was for the position p.
func (l *layout) knownAtPosition(p filePosition) (Offset, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return max(l.answers.frame, l.first), l.answers.position == p
}

func (l *layout) notePosition(p filePosition, frame Offset) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.answers.position, l.answers.frame = p, frame
}
