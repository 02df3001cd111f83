package recordfile

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

// firstRow returns the first record of a text and the notes on it.
func firstRow(t *testing.T, text string, o Options) (row, notes string) {
	t.Helper()
	r, err := Open(strings.NewReader(text), o)
	if err != nil {
		t.Fatalf("%q: %v", text, err)
	}
	record, err := r.Next()
	if err != nil {
		t.Fatalf("%q: %v", text, err)
	}
	return string(record), strings.Join(r.Notes(), "; ")
}

// TestTwoReadings: a note names the hint for the other reading. With that hint the file is read so, without a note.
func TestTwoReadings(t *testing.T) {
	t.Parallel()
	comma, semicolon, none := Hints{Separator: ','}, Hints{Separator: ';'}, Hints{Separator: NoSeparator}
	for _, c := range []struct {
		text, row, advice string
		hints             Hints
		other             string
	}{
		{"c\nGood; thanks\nBad; sorry\n", `{"c":"Good; thanks"}`, "add --separator semicolon", semicolon, `{"Good":"Bad","thanks":"sorry"}`},
		{"c\nGood, thanks\nBad, sorry\n", `{"c":"Good, thanks"}`, "add --separator comma", comma, `{"Good":"Bad","thanks":"sorry"}`},
		{"c\nAlien, 1979\nUp, 2009\n", `{"c":"Alien, 1979"}`, "add --separator comma", comma, `{"Alien":"Up","1979":2009}`},
		{"c\na;b\nx\ny\n", `{"c":"a;b"}`, "only column", none, `{"c":"a;b"}`},
		{"c\nx\na;b\n", `{"c":"x"}`, "only column", none, `{"c":"x"}`},
		{"tags\nx\na;b\nc;d\n", `{"a":"c","b":"d"}`, "add --separator none", none, `{"tags":"x"}`},
		{"q\n12,5\n7,25\n", `{"q":12.5}`, "only column", none, `{"q":12.5}`},
		{"tags\na;b\nc;d\n", `{"a":"c","b":"d"}`, "add --separator none", none, `{"tags":"a;b"}`},
		{"a,b;c\nx,y;z\n", `{"a":"x","b;c":"y;z"}`, "or --separator semicolon", semicolon, `{"a,b":"x,y","c":"z"}`},
		{"Bank,Home\nUnit,EUR\n\nday,sum\n2024-03-05,7\n", `{"day":"2024-03-05","sum":7}`, "add --header-line 1", Hints{HeaderLine: 1}, `{"Bank":"Unit","Home":"EUR"}`},
		{"Bank,Home\nUnit,EUR\n,\nitem,sum\nA,7\n", `{"Bank":"Unit","Home":"EUR"}`, "add --header-line 4", Hints{HeaderLine: 4}, `{"item":"A","sum":7}`},
		{"i,q\n,kg\nA,7\n", `{"i":null,"q":"kg"}`, "add --skip-line 2", Hints{SkipLines: []int{2}}, `{"i":"A","q":7}`},
		{"About,Values\ni,q\nA,7\n", `{"About":"i","Values":"q"}`, "--header-line 2", Hints{HeaderLine: 2}, `{"i":"A","q":7}`},
		{"i,q\nTotal,9\nA,7\nB,2\n", `{"i":"Total","q":9}`, "add --skip-line 2", Hints{SkipLines: []int{2}}, `{"i":"A","q":7}`},
		{"Report\n\nc\nGood\n", `{"Report":"c"}`, "add --header-line 3", Hints{HeaderLine: 3}, `{"c":"Good"}`},
		{"2024-03-05,Oslo\n2024-03-06,Rome\n", `{"2024-03-05":"2024-03-06","Oslo":"Rome"}`, "add --header-line 1", Hints{HeaderLine: 1}, `{"2024-03-05":"2024-03-06","Oslo":"Rome"}`},
	} {
		row, notes := firstRow(t, c.text, Options{Name: "x.csv"})
		if row != c.row || !strings.Contains(notes, c.advice) {
			t.Errorf("%q: %s, %s", c.text, row, notes)
		}
		if row, notes = firstRow(t, c.text, Options{Name: "x.csv", Hints: c.hints}); row != c.other || notes != "" {
			t.Errorf("%q with %+v: %s, %s", c.text, c.hints, row, notes)
		}
	}
	const table = "item;qty\nA;7\n"
	row, notes := firstRow(t, table, Options{Hints: Hints{Parameters: true}})
	if row != "item;qty" || !strings.HasSuffix(notes, "add separator=semicolon") {
		t.Errorf("a table without a name: %s, %s", row, notes)
	}
	if row, notes = firstRow(t, table, Options{Hints: semicolon}); row != `{"item":"A","qty":7}` || notes != "" {
		t.Errorf("a table without a name, with its separator: %s, %s", row, notes)
	}
}

// TestOneReading: files that are clear get no note.
func TestOneReading(t *testing.T) {
	t.Parallel()
	const row = `{"day":"2024-03-05","sum":7}`
	for text, want := range map[string]string{
		"Account:,Home\nCurrency:,EUR\n\nday,sum\n2024-03-05,7\n":               row,
		"Account:;12345\nday;sum\n2024-03-05;7\n":                               row,
		"Statement\n\"Account:\",Home\nCurrency:,EUR\n,\nday,sum\n2024-03-05,7": row,
		"Sales\nday,sum\n2024-03-05,7\n":                                        row,
		"day,sum\n\n2024-03-05,7\n\n2024-03-06,8\n":                             row,
		"day,sum\n2024-03-05,7\n\nday,sum\n2024-03-06,8\n":                      row,
		"Owner:,Ann\nState:,open\n\nname,city\nBo,Ulm\n":                        `{"name":"Bo","city":"Ulm"}`,
		"Name:,City:\nAnn,Oslo\nBo,Ulm\n":                                       `{"Name:":"Ann","City:":"Oslo"}`,
		"name,city\nAnn,Oslo\n\nBo,Ulm\nCy,Rome\n":                              `{"name":"Ann","city":"Oslo"}`,
		"i,q\nA,1.204\nB,2.500\n":                                               `{"i":"A","q":1.204}`,
		"# Source: x\nc\nGood\n":                                                `{"c":"Good"}`,
		"sex,n\nTotal,3\nTotal,4\n":                                             `{"sex":"Total","n":3}`,
		"i;q;r\nA;1.204;0.5\n":                                                  `{"i":"A","q":1.204,"r":0.5}`,
	} {
		if got, notes := firstRow(t, text, Options{Name: "x.csv"}); got != want || notes != "" {
			t.Errorf("%q: %s, %s", text, got, notes)
		}
	}
}

// TestInterruptedInput: in every format, the complete records before an error are returned, and no part of the next.
func TestInterruptedInput(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"{\"a\":1}\n{\"a\":", "{\"a\":1}\n{\n\"a\":2,\n", "[{\"a\":1},\n{\"a\":", "{\"a\":1}\n[\n{\"a\":\n", "a\n1\n2",
	} {
		r, err := Open(io.MultiReader(strings.NewReader(text), iotest.ErrReader(context.Canceled)), Options{Name: "x.csv"})
		var got string
		for record := []byte(nil); err == nil; got += string(record) {
			record, err = r.Next()
		}
		if got != `{"a":1}` || !errors.Is(err, context.Canceled) {
			t.Errorf("%q: %s, %v", text, got, err)
		}
	}
}

func TestMixedLineEnds(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, text, row string
		warns           bool
	}{
		{"a.csv", "a,b\r1,\"x\ny\"\r2,z\r", `{"a":1,"b":"x\ny"}`, false},
		{"a.csv", "a,b\r1,\"x\r\ny\"\r2,z\r", `{"a":1,"b":"x\ny"}`, false},
		{"a.csv", "a,b\rx,y\n", `{"a":"x","b":"y"}`, false},
		{"a.csv", "\"a\rb\",c\nx,\"y\rz\"\n", `{"a\rb":"x","c":"y\rz"}`, false},
		{"a.csv", "a\nx\ry\r", `{"a":"x\ry"}`, true},
		{"a.log", "one\rtwo\n", "one\rtwo", true},
		{"a.log", "one\r\ntwo\r\n", "one", false},
		{"a.json", "{\"a\":1}\r{\"a\":2}\n", `{"a":1}`, false},
		{"a.json", "{\"a\":\r1}\n", "{\"a\":\r1}", false},
	} {
		row, notes := firstRow(t, c.text, Options{Name: c.name})
		if row != c.row || strings.Contains(notes, "carriage return") != c.warns {
			t.Errorf("%q: %q, %q", c.text, row, notes)
		}
	}
}
