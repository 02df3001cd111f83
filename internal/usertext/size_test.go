package usertext

import "testing"

func TestParseSize(t *testing.T) {
	t.Parallel()
	const refused = -1
	for text, want := range map[string]int64{
		"0": 0, "4096": 4096, "010": 10, "12 B": 12, "256MiB": 256 << 20, " 256 mib ": 256 << 20, "1.5GiB": 3 << 29,
		"100MB": 100e6, "0.1KiB": 102, "2TB": 2e12, "9223372036854775807": 1<<63 - 1,
		"": refused, "MiB": refused, "256M": refused, "-1MiB": refused, "1.5": refused, "1.2.3GB": refused,
		".GB": refused, "1e3": refused, "1,5GB": refused, "1/2GB": refused, "8388608TiB": refused,
	} {
		if got, err := ParseSize(text); (err != nil) != (want == refused) || err == nil && got != want {
			t.Errorf("%q: %d, %v; want %d", text, got, err, want)
		}
	}
}
