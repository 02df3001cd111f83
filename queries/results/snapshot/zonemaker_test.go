package snapshot

import (
	"testing"

	"leat/codecs"
	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/queries/sql/logical"
)

func TestWhichSkippedRecordsBelongToAllTimes(t *testing.T) {
	t.Parallel()
	format, err := formats.New(formatstest.New()).Source(t.Context(), codecs.FormatSpec{Topic: "events"})
	if err != nil {
		t.Fatal(err)
	}
	for bad, want := range map[string]bool{"garbage": false, `{"at":`: false, "\x00\x00\x00\x00\x07\x02": true} {
		d := format.Decoder([]codecs.Path{codecs.MemberPath("at")})
		m := &zoneMaker{decoder: d, framed: d, skipsBad: true}
		m.batch.Rows, m.batch.Values = 2, [][]byte{[]byte(`{"at":1767225600000}`), []byte(bad)}
		var z zone
		if err := m.setTimes(t.Context(), &z); err != nil || (z.times == logical.AllTimes()) != want {
			t.Errorf("with %q the zone has the times %v, %v", bad, z.times, err)
		}
	}
}
