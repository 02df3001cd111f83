package log

import (
	"math/bits"
	"sync"
)

// bufferPool reuses large buffers of any size. It has four sizes for each power of two, so a buffer is at most a
// quarter larger than was asked for. The zero value is ready for use. It is safe for concurrent use.
type bufferPool struct {
	classes [4 * bits.UintSize]sync.Pool // of *[]byte
}

// sizeClass returns the largest class whose buffers have at most size bytes. size is at least 4.
func sizeClass(size int) int {
	shift := bits.Len(uint(size)) - 3
	return 4*shift + size>>shift&3
}

// get returns an empty buffer with room for size bytes.
func (p *bufferPool) get(size int) []byte {
	class := sizeClass(max(size-1, 4)) + 1
	if b, ok := p.classes[class].Get().(*[]byte); ok {
		return (*b)[:0]
	}
	return make([]byte, 0, (4+class%4)<<(class/4))
}

// put takes a buffer that the caller no longer uses.
func (p *bufferPool) put(b []byte) {
	if cap(b) >= 4 {
		p.classes[sizeClass(cap(b))].Put(&b)
	}
}
