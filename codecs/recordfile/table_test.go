package recordfile

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"leat/internal/testenv"
)

// TestColumns: the cells of a column determine together how each of them is read.
func TestColumns(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		text  string
		hints Hints
		want  []string // values of the last column as JSON
	}{
		"codes":                    {"a,v\n1,12A\n2,123\n3,456\n", Hints{}, []string{`"12A"`, `"123"`, `"456"`}},
		"a leading zero":           {"a,v\n1,10115\n2,01067\n", Hints{}, []string{`"10115"`, `"01067"`}},
		"thousands":                {"a,v\nx,\"9,100\"\ny,\"12,000,000\"\nz,0\n", Hints{}, []string{"9100", "12000000", "0"}},
		"thousands in India":       {"a,v\nx,\"9,100\"\ny,\"1,20,000\"\n", Hints{}, []string{"9100", "120000"}},
		"spaces between thousands": {"a,v\nx,9 100\ny,12\u00a0000\nz,7\n", Hints{}, []string{"9100", "12000", "7"}},
		"points between thousands": {"a;v\nx;1.234.567\ny;12.000\n", Hints{}, []string{"1234567", "12000"}},
		"decimal commas in quotes": {"a,v\nx,\"12,5\"\ny,\"1.204,50\"\nz,7\n", Hints{}, []string{"12.5", "1204.50", "7"}},
		"a point among commas":     {"a;v\nx;12,5\ny;3.5\nz;1.204,50\n", Hints{}, []string{"12.5", "3.5", "1204.50"}},
		"ambiguous, decided":       {"a;v\nx;1,234\ny;2,000\n", Hints{Decimal: ','}, []string{"1.234", "2.000"}},
		"both signs, decided":      {"a;v\nx;1,5\ny;1.5\nz;1.234\n", Hints{Decimal: ','}, []string{"1.5", "1.5", "1234"}},
		"missing numbers":          {"a,v\nx,NA\ny,1.5\nz,--\nw,n/a\n", Hints{}, []string{"null", "1.5", "null", "null"}},
		"missing truth":            {"a,v\nx,NA\ny,TRUE\nz,FALSE\n", Hints{}, []string{"null", "true", "false"}},
		"Namibia":                  {"a,v\nx,NA\ny,NO\n", Hints{}, []string{`"NA"`, `"NO"`}},
		"a word said to be null":   {"a,v\nx,shut\ny,15\nz,b\n", Hints{Null: []string{"shut", "b"}}, []string{"null", "15", "null"}},
		"said to be text":          {"a,v\nx,10.10\ny,\ny,7\n", Hints{Text: []string{"v"}}, []string{`"10.10"`, "null", `"7"`}},
		"signs":                    {"a,v\nx,+5\ny,-3\nz,\u22124\n", Hints{}, []string{"5", "-3", "-4"}},
		"calling codes":            {"a,v\nx,+47\ny,+1\n", Hints{}, []string{`"+47"`, `"+1"`}},
		"phone numbers":            {"a,v\nx,601 234 567\ny,602 345 678\n", Hints{}, []string{`"601 234 567"`, `"602 345 678"`}},
		"exponents":                {"a,v\nx,1.5E+10\ny,2E5\nz,5.\n", Hints{}, []string{"1.5E+10", "2E5", "5"}},
		"versions":                 {"a,v\nx,1.10.0\ny,1.10\n", Hints{}, []string{`"1.10.0"`, `"1.10"`}},
		"truth and others":         {"a,v\nx,true\ny,maybe\n", Hints{}, []string{`"true"`, `"maybe"`}},
		"rows without their end":   {"a,v\nx,1\ny\nz,2\n", Hints{}, []string{"1", "null", "2"}},
		"a second header":          {"a,v\nx,1\nA,V\nz,2\n", Hints{}, []string{"1", "2"}},
		"inches and line ends":     {"a,v\n5\" pipe,\"b\nc\"\n", Hints{}, []string{`"b\nc"`}},
	} {
		got, err := read(t, c.text, Options{Name: "x.csv", Hints: c.hints})
		for i := range got {
			_, got[i], _ = strings.Cut(strings.TrimSuffix(got[i], "}"), `,"v":`)
		}
		if err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}

// TestSeparators: text with commas or semicolons does not hide the separator.
func TestSeparators(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"Name, First;Age;City\nDoe, Ada;30;Bonn\nRoe, Bo;40;Ulm\n": `{"Name, First":"Doe, Ada","Age":30,"City":"Bonn"}`,
		"Name, First;City\nDoe, Ada;Bonn\nRoe, Bo;Ulm\n":           `{"Name, First":"Doe, Ada","City":"Bonn"}`,
		"id,a|b|c\n1,x|y|z\n2,u|v|w\n":                             `{"id":1,"a|b|c":"x|y|z"}`,
		"City, State\tPop\nBonn, NW\t300\nUlm, BW\t120\n":          `{"City, State":"Bonn, NW","Pop":300}`,
	} {
		if got, err := read(t, text, Options{Name: "x.csv"}); err != nil || got[0] != want {
			t.Errorf("%q: %q, %v", text, got, err)
		}
	}
}

// TestNotes: what is ambiguous is named with its line and the hint that decides it.
func TestNotes(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"a,v\nx,1\ny,sold out\nz,2\n": `line 3: "sold out" is not a number, so the column "v" is text; if it stands for a missing value, add --null 'sold out'`,
		"a,v\nx,NA\ny,2\n":            "",
	} {
		r, err := Open(strings.NewReader(text), Options{Name: "x.csv"})
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(r.Notes(), "; "); got != want {
			t.Errorf("%q: %s", text, got)
		}
	}
}

// TestAccountingNegatives: such a number makes its column text, which is named.
func TestAccountingNegatives(t *testing.T) {
	t.Parallel()
	for cell, noted := range map[string]bool{"(4)": true, "4.50-": true, "(4": false, "4-1": false, "(4a)": false} {
		r, err := Open(strings.NewReader("a,v\nx,84\ny,123\nz,"+cell+"\n"), Options{Name: "x.csv"})
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(r.Notes(), "; "); strings.Contains(got, "negative amount") != noted {
			t.Errorf("%s has the notes %q", cell, got)
		}
	}
}

// TestCodeAmongNumbers checks the note on a code that turns a column of numbers into text, and that its advice works.
func TestCodeAmongNumbers(t *testing.T) {
	t.Parallel()
	const note = `line 4: "12a" is not a number, so the column "v" is text; if it has codes, add --text v`
	for _, c := range []struct {
		name, cells string
		hints       Hints
		want        string
	}{
		{"mostly numbers", "x,84\ny,123\nz,12a\n", Hints{}, note},
		{"declared as text", "x,84\ny,123\nz,12a\n", Hints{Text: []string{"v"}}, ""},
		{"mostly codes", "x,84\ny,7b\nz,12a\n", Hints{}, ""},
		{"leading zero", "x,10115\ny,80331\nz,01067\n", Hints{}, ""},
	} {
		r, err := Open(strings.NewReader("a,v\n"+c.cells), Options{Name: "x.csv", Hints: c.hints})
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(r.Notes(), "; "); got != c.want {
			t.Errorf("%s: the notes are %q, want %q", c.name, got, c.want)
		}
	}
}

// TestContradictions: a row after the sample cannot change what has been returned. Where rows before it would have been
// the same, it is read.
func TestContradictions(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	long := strings.Repeat("x", 1<<20)
	for _, c := range []struct {
		before, after string
		want          string // error or value of the last row
	}{
		{"10115", "01067", `line 11: the column "v" has "01067", which is not a number, but earlier rows were already read as numbers: --text v reads the whole column as text`},
		{"1", "shut", `--null shut reads "shut" as a missing value`},
		{"NA", "1", `--null NA reads these words as missing values`},
		{"1.234", "1,5", "--decimal ,"},
		{"true", "maybe", "--text v"},
		{"", "01067", `"01067"`},
		{"1", "NA", "null"},
		{"1", "1,5", "1.5"},
		{"b", "7", `"7"`},
	} {
		text := "a;v\n" + strings.Repeat(fmt.Sprintf("%s;%s\n", long, c.before), 9) + "y;" + c.after + "\n"
		got, err := readFrom(strings.NewReader(text), Options{Name: "x.csv"})
		result := fmt.Sprint(err)
		if err == nil {
			result = got[len(got)-1]
		}
		if !strings.Contains(result, c.want) {
			t.Errorf("%s after %s: %s", c.after, c.before, result)
		}
	}
}
