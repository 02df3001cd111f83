package jsoncodec

import (
	"unsafe"

	"golang.org/x/sys/cpu"
)

const (
	_ = -uint(unsafe.Sizeof(place{}) ^ 128)
	_ = -uint(unsafe.Sizeof(member{}) ^ 32)
)

// hasVectors is true if the processor supports the instructions of readVectors.
var hasVectors = cpu.X86.HasAVX2 && cpu.X86.HasBMI1

// readMembers is like readMembersAnywhere, but uses vector instructions. It also reads short numbers, true, false and
// null, and skips arrays of strings.
func readMembers(b []byte, i int, o *order, at int, found *found) (n, next, place int, end ending) {
	if at >= len(o.places) || i >= len(b) {
		return 0, i, at, beforeName
	}
	return readVectors(&b[0], len(b), i, unsafe.SliceData(o.places), at, len(o.places), found, &o.misses)
}

// readVectors implements readMembers for size bytes at b and count places. It may read beyond the last byte, up to the
// end of its memory page.
//
// It depends on the sizes of the types place and member.
//
//go:noescape
func readVectors(
	b *byte, size, i int, places *place, at, count int, found *found, misses *int,
) (n, next, place int, end ending)

// readOpenings reads members of all records from next on, as long as each has the name of its place, and a value that
// readVectors reads, or such a number with a minus sign. A comma has to follow the value, and a closing brace that of
// the last place. It writes n members to found of each opening, and sets next. at is the place of the next
// member, or count if the objects have ended.
//
// The caller sets the limit of each opening, from which overread bytes must be readable.
//
//go:noescape
func readOpenings(openings *[together]opening, places *place, count int) (n, at int)
