package jsoncodec

import (
	"bytes"
	"encoding/json"
	"fmt"
	"testing"

	"leat/codecs"
	"leat/codecs/codecstest"
)

func TestOrderMatchesWhatItLearnt(t *testing.T) {
	t.Parallel()
	nodes := []*node{{}, nil, {}, {}}
	texts := []string{`"a":`, `"thirteen_bytes": `, `"a_name_of_more_than_sixteen":`, `"":`}
	var o order
	for k, text := range texts {
		o.learn(k, []byte(text), nodes[k])
	}
	const tail = `"a value long enough"`
	for k, text := range texts {
		for at := range texts {
			p := &o.places[at]
			if got := p.begins([]byte("{"+text+tail), 1); got != (at == k) {
				t.Errorf("place %d, %s: %v", at, text, got)
			}
			if at == k && (p.child != nodes[k] || p.size != len(text)) {
				t.Errorf("place %d, %s: %d bytes", at, text, p.size)
			}
		}
	}
	for _, text := range []string{`"b":`, `"a" :`, `"a_name_of_more_than_sixteem":`, `"a_name_of_more_than`, `"thirteen_bytes":x`} {
		for at := range texts {
			if o.places[at].begins([]byte(text), 0) {
				t.Errorf("place %d matches %s", at, text)
			}
		}
	}
}

func TestOrderIsBounded(t *testing.T) {
	t.Parallel()
	var o order
	for k := range 1000 {
		o.learn(k, fmt.Appendf(nil, `"name_%d":`, k), nil)
	}
	if len(o.places) != maxPlaces {
		t.Errorf("%d places", len(o.places))
	}
	long := []byte(fmt.Sprintf(`"%0100d":1`, 7))
	o.learn(0, long[:103], nil)
	if o.places[0].begins(long, 0) {
		t.Error("a name beyond the limit is remembered")
	}
}

// TestWideRecords reads more members than one call of readMembers can return, in records that have more members than
// are remembered. The order of the members changes from batch to batch.
func TestWideRecords(t *testing.T) {
	t.Parallel()
	for _, width := range []int{maxTaken, maxTaken + 1, 3 * maxTaken, maxPlaces + 9} {
		names := make([]string, min(width, 2*maxTaken))
		for k := range names {
			names[k] = fmt.Sprint("c", k*width/len(names))
		}
		d, records := New(codecstest.Paths(t, names...)), tableRows(3*together, width)
		for range 2 {
			var into codecs.Columns
			if bad := d.Decode(records, &into); len(bad) > 0 {
				t.Fatalf("%d members: %v", width, bad)
			}
			for i, record := range records {
				wantMembers(t, record, names, &into, i)
				records[i] = append([]byte(`{"first":null,`), record[1:]...)
			}
		}
		taken := 0
		for _, p := range d.root.order.places {
			if p.act == take {
				taken++
			}
		}
		if taken != d.root.order.taken || taken > maxTaken || taken < maxTaken-1 {
			t.Errorf("%d members: %d places are taken, and %d are counted", width, taken, d.root.order.taken)
		}
	}
}

// wantMembers checks a row against the members of its record, as encoding/json reads them.
func wantMembers(t *testing.T, record []byte, names []string, got *codecs.Columns, row int) {
	t.Helper()
	var want map[string]json.RawMessage
	if err := json.Unmarshal(record, &want); err != nil {
		t.Fatal(err)
	}
	for k, name := range names {
		v := got.Cols[k].Value(row)
		if text := codecs.AppendJSON(nil, v); v.Kind == codecs.Missing || !bytes.Equal(text, want[name]) {
			t.Fatalf("%d members, row %d: %s is %+v, want %s", len(want), row, name, v, want[name])
		}
	}
}

func namesOf(o *order) (names []string) {
	for _, p := range o.places {
		names = append(names, string(p.text[:p.size]))
	}
	return names
}

func TestOrderKeepsItsNames(t *testing.T) {
	t.Parallel()
	const usual = `{"a":1,"b":2,"c":3,"d":4}`
	for name, c := range map[string]struct {
		other string
		later int // usual records
		want  string
	}{
		"several members are missing": {`{"d":4}`, 0, `["a": "b": "c": "d":]`},
		"the members are reversed":    {`{"d":4,"c":3,"b":2,"a":1}`, 0, `["a": "b": "c": "d":]`},
		"another kind of record":      {`{"x":1,"y":2}`, 1, `["x": "y": "a": "b": "c": "d":]`},
		"which does not come again":   {`{"x":1,"y":2}`, 100, `["a": "b": "c": "d":]`},
	} {
		paths := codecstest.Paths(t, "a", "d", "y")
		d, records := New(paths), [][]byte{[]byte(usual), []byte(c.other)}
		for range c.later {
			records = append(records, []byte(usual))
		}
		checkAgainstOracle(t, d, paths, records)
		if got := fmt.Sprint(namesOf(&d.root.order)); got != c.want {
			t.Errorf("%s: learnt %s, want %s", name, got, c.want)
		}
	}
}

// Rows with and without optional members settle into an order that fits both.
func TestOrderSettles(t *testing.T) {
	t.Parallel()
	d := New(codecstest.Paths(t, "a"))
	rows := []string{
		`{"first":1,"third":3,"last":"0123456789"}`,
		`{"first":1,"second":2,"third":3,"last":"0123456789"}`,
	}
	for range 4 {
		for _, row := range rows {
			checkAgainstOracle(t, d, codecstest.Paths(t, "a"), [][]byte{[]byte(row)})
		}
	}
	if got, want := fmt.Sprint(namesOf(&d.root.order)), `["first": "second": "third": "last":]`; got != want {
		t.Errorf("learnt %s, want %s", got, want)
	}
}

func TestAbsentMembersArePassed(t *testing.T) {
	t.Parallel()
	for _, vectors := range []bool{false, hasVectors} {
		paths := codecstest.Paths(t, "a", "c", "d")
		d := New(paths)
		d.vectors = vectors
		checkAgainstOracle(t, d, paths, [][]byte{[]byte(`{"a":"1","b":"2","c":"3","d":"4"}`)})
		var cells codecs.Columns
		cells.Reset(1, len(paths))
		d.cols, d.row = cells.Cols, 0
		// An allocation of this size begins a page. The assembly would stop near the end of one.
		record := append(make([]byte, 0, 16*pageBytes), `{"b":"2","d":"4"}`...)
		if next, at, end := d.known(record, 1, &d.root, 0); next != len(record)-1 || at != 3 || end != behindValue {
			t.Errorf("vectors %v: it stops at byte %d and place %d", vectors, next, at)
		}
	}
}
