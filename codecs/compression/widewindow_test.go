package compression

import (
	"bytes"
	"errors"
	"io"
	"runtime"
	"testing"

	"github.com/klauspost/compress/zstd"

	"leat/internal/testenv"
)

// TestWideWindow reads frames that announce the windows of the high levels of Zstandard, without allocating them. It
// measures the whole process, so it is not parallel.
func TestWideWindow(t *testing.T) {
	rng := testenv.Rand(t)
	data := make([]byte, 400_000)
	for i := range data {
		data[i] = "abcdefgh"[rng.IntN(8)]
	}
	packed := pack(t, func(w io.Writer) io.WriteCloser {
		encoder, _ := zstd.NewWriter(w, zstd.WithWindowSize(1<<20))
		return encoder
	}, data)
	for _, windowBits := range []byte{24, 25, 27, 31} {
		packed[5] = (windowBits - 10) << 3
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		got, err := Zstandard.Unpack(nil, packed, len(data), nil)
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; err != nil || !bytes.Equal(got, data) || allocated > 8<<20 {
			t.Errorf("a window of %d bits: %d bytes, %d allocated, %v", windowBits, len(got), allocated, err)
		}
		for _, limit := range []int{1000, len(data) - 1} {
			if _, err := Zstandard.Unpack(nil, packed, limit, nil); !errors.Is(err, ErrTooLong) {
				t.Errorf("a window of %d bits and a limit of %d: %v", windowBits, limit, err)
			}
		}
		if got, err := Zstandard.Unpack(nil, bytes.Repeat(packed, 3), 3*len(data), nil); err != nil || len(got) != 3*len(data) {
			t.Errorf("a window of %d bits: three frames are %d bytes, %v", windowBits, len(got), err)
		}
		if _, err := Zstandard.Unpack(nil, packed[:len(packed)/2], len(data), nil); err == nil {
			t.Errorf("a window of %d bits: half of the data was accepted", windowBits)
		}
	}
}
