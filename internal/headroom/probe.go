package headroom

import (
	"cmp"
	"math"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"slices"
	"strings"
	"unsafe"
)

// The runtime never returns address space. Once the heap has reserved all of it, a large slice has to fit between the
// live objects, and the runtime does not say whether it would. So a probe allocates pieces that are certain to fit, and
// looks for a run of adjacent ones. When it frees them, their range is known to be free.

const (
	pageBytes     = 8 << 10 // of the runtime's heap; a piece is a power of two of pages, and has a span of its own
	maxPieceBytes = 1 << 20
	// The runtime describes each span with at least spanBytes outside the heap. maxPieces of them fit in tableBytes.
	spanBytes = 128
	maxPieces = 32 << 10
	// marginBytes is for the rounding of the slice's size, and for what others allocate just before it.
	marginBytes = Step / 2
)

// freeRange reports whether the heap has a free range of so many bytes, which the caller has to allocate at once. It
// may miss a range in which another goroutine allocates meanwhile. The garbage has just been collected.
func freeRange(bytes, idle int64) bool {
	piece, most := planProbe(idle, metric("/memory/classes/metadata/mspan/inuse:bytes")/spanBytes)
	if most*piece < bytes+marginBytes {
		return false
	}
	run := holdRun(piece, most, (bytes+spareBytes)/piece)
	needed := (bytes + piece - 1) / piece
	slack := (int64(len(run))-needed)*piece - marginBytes
	if slack < 0 {
		runtime.GC() // others need the space of the pieces
		return false
	}
	// The runtime gives out the lowest address that fits. So the beginning of the run is freed first, and takes what
	// other goroutines allocate while the rest is freed piece by piece.
	before := metric("/gc/heap/allocs:bytes")
	clear(run[:int64(len(run))-needed])
	runtime.GC()
	clear(run)
	runtime.GC()
	return metric("/gc/heap/allocs:bytes")-before <= slack
}

// planProbe returns a size and a number of pieces that fit in the idle bytes of a heap with so many spans, and leave
// spareBytes. At worst there is a gap after each span, and almost a piece of each gap cannot be used.
func planProbe(idle, spans int64) (piece, most int64) {
	left := max(spareBytes, idle/4)
	for piece = maxPieceBytes; piece > pageBytes && spans*piece > left; {
		piece /= 2
	}
	return piece, min(max(idle-left, 0)/piece, maxPieces)
}

// holdRun allocates pieces until the wanted number of them are adjacent, or it has the most that it may. It returns the
// longest run in ascending order. The other pieces are garbage.
func holdRun(piece, most, wanted int64) []*byte {
	// The pieces take no memory. If they counted against the soft limit, each of them could start a collection.
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(math.MaxInt64))
	pieces := make([]*byte, 0, most)
	var run []*byte
	for int64(len(run)) < wanted && len(pieces) < cap(pieces) {
		for range min(wanted, most-int64(len(pieces))) {
			var b strings.Builder // unlike make, it does not write to the pages
			b.Grow(int(piece))
			pieces = append(pieces, unsafe.StringData(b.String()))
		}
		slices.SortFunc(pieces, func(x, y *byte) int { return cmp.Compare(address(x), address(y)) })
		run = longestRun(pieces, piece)
	}
	run = slices.Clone(run)
	clear(pieces)
	return run
}

func longestRun(sorted []*byte, piece int64) (longest []*byte) {
	from := 0
	for i := range sorted {
		if i > 0 && address(sorted[i])-address(sorted[i-1]) != uintptr(piece) {
			from = i
		}
		if i+1-from > len(longest) {
			longest = sorted[from : i+1]
		}
	}
	return longest
}

func address(p *byte) uintptr { return uintptr(unsafe.Pointer(p)) }

func metric(name string) int64 {
	sample := []metrics.Sample{{Name: name}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64())
}
