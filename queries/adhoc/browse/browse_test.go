package browse

import (
	"fmt"
	"math"
	"testing"

	"leat/internal/fault"
	"leat/log"
	"leat/queries/querytest"
)

// browsed is what a look into the topic "in" finds, one text a record.
func browsed(t *testing.T, m *Browser, b Request) (found []string, scanned int) {
	t.Helper()
	b.Topic = "in"
	if b.Limit == 0 {
		b.Limit = 100
	}
	answer, err := m.Browse(t.Context(), b)
	if err != nil {
		t.Fatalf("%+v: %v", b, err)
	}
	for _, r := range answer.Records {
		found = append(found, fmt.Sprintf("%d/%d %s%s", r.Partition, r.Offset, r.Value, r.Reason))
	}
	return found, answer.Scanned
}

func TestBrowse(t *testing.T) {
	t.Parallel()
	m := &Browser{Topics: querytest.Bus(t, []string{`{"a":1}`, `broken`, `{"a":3}`}, []string{`{"a":4}`, `{"a":"x"}`})}
	newest := Request{Partition: -1, From: -1, Since: math.MinInt64}
	for _, c := range []struct {
		name  string
		alter func(*Request)
		want  int
		has   string // the last record
	}{
		{"all", func(*Request) {}, 5, ""},
		{"the newest of a partition", func(b *Request) { b.Partition, b.Limit = 0, 1 }, 1, `0/2 {"a":3}`},
		{"from an offset on", func(b *Request) { b.Partition, b.From, b.Limit = 0, 0, 1 }, 1, `0/0 {"a":1}`},
		{"past the end", func(b *Request) { b.Partition, b.From = 0, 9 }, 0, ""},
		{"a filter, which does not hold for a broken record", func(b *Request) { b.Partition, b.Filter = 0, "a > 1" }, 1, `0/2 {"a":3}`},
		{"a filter over all partitions", func(b *Request) { b.Filter = `a != "x" and a > 0` }, 3, ""},
		{"before the first time", func(b *Request) { b.Since = 0 }, 5, ""},
	} {
		b := newest
		c.alter(&b)
		found, _ := browsed(t, m, b)
		if len(found) != c.want || c.has != "" && found[len(found)-1] != c.has {
			t.Errorf("%s: %q", c.name, found)
		}
	}
	// A record that cannot be decoded shows, with the reason.
	one := newest
	one.Partition, one.From, one.Limit = 0, 1, 1
	answer, err := m.Browse(t.Context(), Request{Topic: "in", Partition: 0, From: 1, Since: math.MinInt64, Limit: 1})
	if err != nil || len(answer.Records) != 1 || answer.Records[0].Value != nil || answer.Records[0].Reason == "" {
		t.Errorf("%+v %v", answer, err)
	}
	if answer.Records[0].Text != "broken" {
		t.Errorf("the text is %q", answer.Records[0].Text)
	}
	newest.Topic, newest.Filter, newest.Limit = "in", "a > 0", 9
	if _, err := m.Browse(t.Context(), newest); fault.CodeOf(err) != "row_failed" {
		t.Errorf("a filter that fails for a record: %v", err)
	}
	for _, filter := range []string{"a >", "a + 1"} {
		one.Topic, one.Filter = "in", filter
		if _, err := m.Browse(t.Context(), one); fault.KindOf(err) != fault.Invalid {
			t.Errorf("%s: %v", filter, err)
		}
	}
}

// TestBrowseHeaders: records show their headers, and filters read them.
func TestBrowseHeaders(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, []string{`{"a":1}`})
	b.SetTime(7)
	var block log.Block
	block.AddWithHeaders(log.Headers{}.Set([]byte("Trace"), []byte("x")), []byte("b"), []byte(`{"a":2}`))
	if err := b.AppendBlock("in", 0, block); err != nil {
		t.Fatal(err)
	}
	for filter, want := range map[string]int{
		`header("trace") == "x"`: 1, `header("trace") == nil and a == 1`: 1, `append_time == 7`: 1, `offset() == 1`: 1, `partition() == 0`: 2, `append_time >= 0`: 2,
		`key() == "b"`: 1, `key() == nil`: 1,
	} {
		answer, err := (&Browser{Topics: b}).Browse(t.Context(), Request{Topic: "in", From: -1, Since: math.MinInt64, Limit: 9, Filter: filter})
		if err != nil || len(answer.Records) != want {
			t.Fatalf("%s: %+v, %v", filter, answer, err)
		}
		for _, r := range answer.Records {
			if headed := r.Offset == 1; headed != (r.Headers["Trace"] == "x") || headed != (len(r.Headers) == 1) {
				t.Errorf("%s: %+v", filter, r)
			}
		}
	}
}

// TestBrowseDeletions: a record that deletes its key from a table is not reported as damaged.
func TestBrowseDeletions(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		key              []byte
		value            string
		deleted, damaged bool
	}{
		{[]byte("ada"), "", true, false},
		{[]byte("ada"), "null", true, false},
		{[]byte("ada"), `{"schema":null,"payload":null}`, true, false},
		{[]byte("ada"), "{}", false, false},
		{[]byte("ada"), " ", false, true},
		{nil, "", false, true},
	} {
		b := querytest.Bus(t, []string{`{"a":1}`})
		var block log.Block
		block.Add(c.key, []byte(c.value))
		if err := b.AppendBlock("in", 0, block); err != nil {
			t.Fatal(err)
		}
		answer, err := (&Browser{Topics: b}).Browse(t.Context(), Request{Topic: "in", From: 1, Limit: 1})
		if err != nil || len(answer.Records) != 1 {
			t.Fatalf("%q %q: %+v, %v", c.key, c.value, answer, err)
		}
		if r := answer.Records[0]; r.Deleted != c.deleted || (r.Reason != "") != c.damaged {
			t.Errorf("%q %q: %+v", c.key, c.value, r)
		}
	}
}
