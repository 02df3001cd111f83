package browse

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"leat/internal/fault"
	"leat/log"
	"leat/queries/querytest"
)

// searched follows a search to the start of the partition, and returns the offsets that it finds.
func searched(t *testing.T, m *Browser, s Search) (offsets []log.Offset, scanned, calls int) {
	t.Helper()
	for s.Before = -1; ; {
		found, err := m.Search(t.Context(), s)
		if err != nil {
			t.Fatalf("%+v: %v", s, err)
		}
		for _, r := range found.Records {
			offsets = append(offsets, r.Offset)
		}
		scanned, calls = scanned+found.Scanned, calls+1
		if found.Next < 0 {
			return offsets, scanned, calls
		}
		s.Before = found.Next
	}
}

// TestSearch: every record is found once, the newest first, however often the search answers in between.
func TestSearch(t *testing.T) {
	t.Parallel()
	const records = 25_000
	rows := make([]string, records)
	var odd []log.Offset
	for i := range rows {
		rows[i] = fmt.Sprintf(`{"n":%d}`, i)
		if i%1777 == 5 {
			rows[i] = fmt.Sprintf(`{"n":%d,"name":"Zürich"}`, i)
			odd = append(odd, log.Offset(i))
		}
	}
	slices.Reverse(odd)
	m := &Browser{Topics: querytest.Bus(t, rows)}
	over := make(chan struct{})
	close(over)
	for name, s := range map[string]Search{
		"text":                 {Text: "ZÜRICH", Limit: 100},
		"one record a call":    {Text: "zürich", Limit: 1},
		"no time":              {Text: "zürich", Limit: 100, Enough: over},
		"an expression":        {Filter: `name == "Zürich"`, Limit: 3},
		"both":                 {Text: "zür", Filter: "n > 0", Limit: 100},
		"an expression of key": {Filter: `key == null and name != null`, Limit: 100},
	} {
		s.Topic = "in"
		offsets, scanned, calls := searched(t, m, s)
		if !slices.Equal(offsets, odd) || scanned < records || name == "no time" && calls < 20 {
			t.Errorf("%s: %d, not %d, after %d records and %d calls", name, offsets, odd, scanned, calls)
		}
	}
}

// TestSearchAsPeopleRead: the text is looked for as it is shown, not only as it is stored.
func TestSearchAsPeopleRead(t *testing.T) {
	t.Parallel()
	m := &Browser{Topics: querytest.Bus(t, []string{`{"a":"Z\u00fcrich"}`, `plain text`, `{"a":"b\\c"}`, `{"a":1}`})}
	for text, want := range map[string]string{"zürich": "[0]", "PLAIN": "[1]", "": "[3 2 1 0]", "u00fc": "[0]", "nothing": "[]"} {
		offsets, _, _ := searched(t, m, Search{Topic: "in", Text: text, Limit: 10})
		if got := fmt.Sprint(offsets); got != want {
			t.Errorf("%q: %s, not %s", text, got, want)
		}
	}
	if _, err := m.Search(t.Context(), Search{Topic: "in", Before: -1, Filter: "a >", Limit: 1}); fault.KindOf(err) != fault.Invalid {
		t.Errorf("a broken filter: %v", err)
	}
	if _, err := m.Search(t.Context(), Search{Topic: "no", Before: -1, Limit: 1}); err == nil || !strings.Contains(err.Error(), `"no"`) {
		t.Errorf("no such topic: %v", err)
	}
}
