package output

import (
	"testing"

	"leat/internal/usertext"
)

func TestProgressLine(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		done, total, records int64
		want                 string
	}{
		{0, 100, 0, "[                              ]   0%  0 records, 7/s"},
		{50, 100, 1234, "[===============               ]  50%  1,234 records, 7/s"},
		{300, 100, 1, "[==============================] 100%  1 records, 7/s"},
		{50, 0, 12, "12 records, 7/s"},
	} {
		if got := progressLine(c.done, c.total, c.records, 7, "records"); got != c.want {
			t.Errorf("%q, not %q", got, c.want)
		}
	}
	for n, want := range map[int64]string{0: "0", 999: "999", 1000: "1,000", -1234567: "-1,234,567"} {
		if got := usertext.Thousands(n); got != want {
			t.Errorf("%d: %s", n, got)
		}
	}
}
