package promtext_test

import (
	"testing"

	"leat/internal/promtext"
)

func TestWithoutLabelsOrSamples(t *testing.T) {
	t.Parallel()
	f := promtext.NewFamily("calls_total", "counter", "Calls.")
	if got := f.Append(nil); len(got) > 0 {
		t.Errorf("without samples: %q", got)
	}
	f.Add(3)
	const want = "# HELP calls_total Calls.\n# TYPE calls_total counter\ncalls_total 3\n"
	if got := string(f.Append(nil)); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestLabelsAreValidText(t *testing.T) {
	t.Parallel()
	if got, want := string(promtext.AppendLabel(nil, "key", "a\x00b\xffc")), "key=\"a\uFFFDb\uFFFDc\""; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
