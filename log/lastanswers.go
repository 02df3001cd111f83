package log

// lastAnswers has the last results of OffsetAtTime and OffsetKeeping that needed a file. Retention repeats these calls
// every second for each partition, and so reads nothing while the partition is idle. The zero value has no results.
type lastAnswers struct {
	time     timeBound
	position filePosition
	frame    Offset // the first offset of the frame at position
}

// timeBound says that offset is the result of OffsetAtTime for all times in [fromMs, untilMs): the records before it
// are older than fromMs, and the one at it has the last of these times. Appends do not change that.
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

// knownAtTime returns the last result of OffsetAtTime, and whether it is also the result for timeMs.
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

// knownAtPosition returns the first offset that has not been trimmed from the frame at a position on, if that is the
// position which OffsetKeeping has last looked for.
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
