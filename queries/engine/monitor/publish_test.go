package monitor

import (
	"testing"

	"leat/queries/querytest/fakebus"
)

func TestLateReportOfAnEarlierRunIsRemoved(t *testing.T) {
	t.Parallel()
	docs := fakebus.New()
	earlier := Publisher{Docs: docs, Shard: fakebus.DataShard, ID: "1"}
	present := earlier
	publish := func(p *Publisher, warnings ...string) {
		if err := p.Publish(t.Context(), Report{Warnings: warnings}, 1); err != nil {
			t.Fatal(err)
		}
	}
	publish(&present)
	publish(&earlier, "the table has changed")
	publish(&present)
	if doc, err := docs.Doc(fakebus.DataShard, ReportKey("1")); err != nil || doc.Version != 0 {
		t.Errorf("the report is %s, %v", doc.Value, err)
	}
}
