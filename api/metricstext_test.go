package api

import (
	"math"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"

	"leat/internal/promtext"
)

// TestMetricsTextLikeTheLibrary compares the text of a gauge with that of Prometheus's library, byte by byte.
func TestMetricsTextLikeTheLibrary(t *testing.T) {
	t.Parallel()
	ours := promtext.NewFamily("size", "gauge", "How large it is.", "topic", "partition")
	theirs := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "size", Help: "How large it is."},
		[]string{"topic", "partition"})
	for _, s := range []struct {
		topic, partition string
		value            float64
	}{
		{"orders", "2", 0}, {"orders", "10", 1}, {"orders.old", "2", -1}, {"", "0", 1.5}, {"größe", "1", 123456789},
		{`a"b`, "3", math.Inf(1)}, {`c\d`, "3", math.Inf(-1)}, {"e\nf", "3", math.NaN()}, {"g", "3", 1e-9},
	} {
		ours.Add(s.value, s.topic, s.partition)
		theirs.WithLabelValues(s.topic, s.partition).Set(s.value)
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(theirs)
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	var want strings.Builder
	if _, err := expfmt.MetricFamilyToText(&want, families[0]); err != nil {
		t.Fatal(err)
	}
	if got := string(ours.Append(nil)); got != want.String() {
		t.Errorf("got\n%swant\n%s", got, &want)
	}
}
