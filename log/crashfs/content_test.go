package crashfs

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"leat/internal/testenv"
)

// TestClonesAreIndependent changes random ones of a few contents, which are clones of each other.
func TestClonesAreIndependent(t *testing.T) {
	t.Parallel()
	r := testenv.Rand(t)
	var clones, copies [3]content
	for range 5000 {
		i, j := r.IntN(len(clones)), r.IntN(len(clones))
		op := dataOp{off: r.Int64N(32)}
		if length := r.IntN(4); length > 0 {
			op.data = bytes.Repeat([]byte{byte(r.IntN(256))}, length)
		}
		if r.IntN(4) == 0 {
			clones[i], copies[i] = clones[j].clone(), content{head: bytes.Clone(copies[j].head), size: copies[j].size}
		}
		clones[j].apply(op)
		copies[j].apply(op)
		for k := range clones {
			if !bytes.Equal(clones[k].head, copies[k].head) {
				t.Fatalf("a clone has %v, want %v", clones[k].head, copies[k].head)
			}
		}
	}
}

func TestContentEqualsPlainBytes(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	var (
		c     content
		plain [64]byte
		size  int64
	)
	for range 5000 {
		off, data := r.Int64N(32), bytes.Repeat([]byte{byte(r.IntN(3))}, r.IntN(6))
		if len(data) == 0 {
			c.apply(dataOp{off: off})
			clear(plain[off:])
			size = off
		} else {
			c.apply(newWrite(off, data))
			size = max(size, off+int64(copy(plain[off:], data)))
		}
		from, buffer := r.Int64N(40), bytes.Repeat([]byte{9}, 20)
		got, want := buffer[:c.readAt(buffer, from)], plain[min(from, size):min(from+20, size)]
		if c.size != size || !bytes.Equal(got, want) {
			t.Fatalf("%d bytes with %v at %d, want %d with %v", c.size, got, from, size, want)
		}
	}
}
