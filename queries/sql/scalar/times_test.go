package scalar

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

func byID(id ColumnID) int { return int(id) }

// postfix builds an expression from words such as "c now '1_day ::interval - >". A quote begins a literal, in which _
// is a space, and c is the given column. Functions and operators have two operands.
func postfix(t testing.TB, words string, c *Expr) *Expr {
	t.Helper()
	var stack []*Expr
	for word := range strings.FieldsSeq(words) {
		var e *Expr
		var err error
		n := len(stack)
		switch {
		case word == "c":
			e = c
		case word == "now":
			e = Now()
		case word[0] == '\'':
			e = Text(strings.ReplaceAll(word[1:], "_", " "))
		case word[0] == ':':
			e, err = Cast(stack[n-1], parameterOf(word[2:]).Type)
			stack = stack[:n-1]
		case word == "not":
			e, stack = Not(stack[n-1]), stack[:n-1]
		case word == "or":
			e, stack = Or(stack[n-2:]...), stack[:n-2]
		default:
			e, err = Call(word, stack[n-2:]...)
			stack = stack[:n-2]
		}
		if err != nil {
			t.Fatalf("%s in %s: %v", word, words, err)
		}
		stack = append(stack, e)
	}
	return stack[0]
}

// cellColumn returns a column of a type with rows for some cells.
func cellColumn(typ string, cells ...codecs.Value) (*Expr, *dataflow.Batch) {
	b := &dataflow.Batch{}
	b.Columns.Reset(len(cells), 1)
	for row, v := range cells {
		b.Columns.Cols[0].Set(row, v)
	}
	return Decode(Column(0, "c", parameterOf(typ).Type), codecs.UnknownType()), b
}

func textCells(texts ...string) (cells []codecs.Value) {
	for _, text := range texts {
		cells = append(cells, codecs.StringValue(text))
	}
	return append(cells, codecs.NullValue())
}

// TestPeriodsAgreeWithConditions evaluates each condition with the times around the ends of its period for now().
func TestPeriodsAgreeWithConditions(t *testing.T) {
	t.Parallel()
	cells := textCells("2026-03-31 12:00", "2026-02-01", "2024-02-29 23:59:59.9995", "1969-12-31 01:00:00.000001",
		"infinity", "-infinity")
	c, rows := cellColumn("timestamptz", cells...)
	for _, form := range []string{
		"c now ?", "now c ? not", "c now '1_day_0.0005_s ::interval - ?", "'1_h ::interval now + c ?",
		"c now '1_mon_1_day ::interval - ?", "c ::date now ::date '7 ::int4 - ?", "c now ::date ?",
		"now ::date '10:00+02 ::timetz + c ?", "now c - '1_mon_1_s ?", "c now - '-1_h ?", "now ::date c ::date - '3 ::int8 ?",
		"'month now date_trunc '1_mon ::interval - c ?", "'week now date_trunc c ?", "'EST now timezone c ?",
		"'EST now ::timestamp timezone c ?", "c now ? not c '2025-01-01 < or not", "c now ? 'f coalesce",
	} {
		for _, op := range []string{"<", "<=", ">", ">=", "="} {
			if op == "=" && strings.HasSuffix(form, "? not") {
				op = "<>"
			}
			e := postfix(t, strings.Replace(form, "?", op, 1), c)
			compiled, err := CompileTimed(e, byID)
			if err != nil {
				t.Fatal(err)
			}
			for row, cell := range cells {
				period, err := compiled.Period().Of(rows, row)
				if err != nil {
					t.Fatal(e, cell, err)
				}
				for _, at := range []dataflow.Time{0, period.From - 1, period.From, period.Until - 1, period.Until} {
					at = min(max(at, -1e13), 1e13)
					now := Decode(Constant(codecs.IntValue(int64(at)), c.Type), nil)
					v, err := Compile(e.Replace(func(part *Expr) *Expr {
						return map[Op]*Expr{OpNow: now}[part.Op]
					}), byID).Func()(rows, row)
					if err != nil && !strings.HasSuffix(cell.Str, "infinity") || // these have no difference
						err == nil && v.Bool() != (period.From <= at && at < period.Until) {
						t.Errorf("%s for %q is %v (%v) at %s, but the period is %v", e, cell.Str, v, err, now, period)
					}
				}
			}
		}
	}
}

func TestConditionsWithoutOnePeriodAreRefused(t *testing.T) {
	t.Parallel()
	c, _ := cellColumn("timestamptz")
	for _, form := range []string{"c now <>", "c now < c now > or", "now now c - + c <", "now ::time c ::time <",
		"'hour now extract '3 <", "'Europe/Berlin now timezone c <", "c now < 'f coalesce not", "now c now coalesce <"} {
		_, err := CompileTimed(postfix(t, form, c), byID)
		if e := sqlstate.As(err); e == nil || e.Code != sqlstate.FeatureNotSupported || e.Hint == "" {
			t.Errorf("%s: %v", form, err)
		}
	}
}

func TestCellsOfTimesAndArrays(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ typ, cell, want string }{
		{"timestamptz", `1500`, `"1970-01-01T00:00:01.500000Z"`},
		{"timestamptz(0)", `"2026-01-05T09:00:00.700000Z"`, `"2026-01-05T09:00:01.000000Z"`},
		{"timestamptz", `"2026-01-05T09:00:00+01:00"`, `"2026-01-05T08:00:00.000000Z"`},
		{"timestamptz", `"2026-01-05T25:00:00.000000Z"`, "22008"},
		{"timestamptz", `"2026-01-05T09:00:00.25Z"`, `"2026-01-05T09:00:00.250000Z"`},
		{"timestamptz", `1e18`, "22008"},
		{"date", `-1`, `"1969-12-31"`},
		{"date", `"2026-02-30"`, "22008"},
		{"date", `true`, "22007"},
		{"time", `61000`, `"00:01:01"`},
		{"interval", `"1 day 02:00"`, `"P1DT2H"`},
		{"date[]", `[[0],[null]]`, `[["1970-01-01"],[null]]`},
		{"float4[]", `[0.1,"NaN"]`, `[0.1,"NaN"]`},
		{"numeric(3,1)[]", `"{1,2.25}"`, `[1.0,2.3]`},
		{"bytea[]", `["AP8="]`, `["AP8="]`},
		{"jsonb[]", `[[1],{"a":2}]`, `[[1],{"a":2}]`},
		{"int4[]", `[[1],2]`, "22P02"},
		{"int4[]", `{"a":1}`, "22P02"},
	} {
		cell, _ := codecs.ParseTree(c.cell)
		e, row := cellColumn(c.typ, cell.Value)
		v, err := Compile(Encode(e), byID).Func()(row, 0)
		got := string(codecs.AppendJSON(nil, v))
		if err != nil {
			got = sqlstate.As(err).Code
		}
		if got != c.want {
			t.Errorf("%s as %s is %s (%v), want %s", c.cell, c.typ, got, err, c.want)
		}
	}
}

const beforeJuly = "c '1998-04-01 ::date '3_mon ::interval + <"

// TestDatesAreSelectedAsTexts checks that the path for whole columns is taken, unless a text does not sort as its date.
func TestDatesAreSelectedAsTexts(t *testing.T) {
	t.Parallel()
	for last, fast := range map[string]bool{"2000-01-01": true, "12000-01-01": false, "1/1/2000": false, "1998-02-30": false} {
		c, rows := cellColumn("date", textCells("1998-07-01", "1998-06-30", last)...)
		kept := make([]int32, 4)
		n, ok := Compile(postfix(t, beforeJuly, c), byID).Filter().(dataflow.Selector).Select(rows, []int32{0, 1, 2, 3}, kept)
		if ok != fast || ok && !slices.Equal(kept[:n], []int32{1}) {
			t.Errorf("with %s: %v, %v", last, kept[:n], ok)
		}
	}
}

func TestWorkOnArraysAndDocumentsIsBounded(t *testing.T) {
	t.Parallel()
	var objects []string
	for i := range 1000 {
		objects = append(objects, `{"a":`+strconv.Itoa(i)+"}")
	}
	nested := strings.Repeat("[", 510) + strings.Repeat("]", 510)
	for form, text := range map[string]string{
		"c ::jsonb c ::jsonb @>":                 "[" + strings.Join(objects, ",") + "]",
		"c ::jsonb 'a jsonb_build_array":         nested,
		"c ', string_to_array c array_to_string": strings.Repeat(",", 10_000),
		"c '{100000,100000} array_fill":          "a",
		"c ::bpchar(9000000)[]":                  "{a,b,c,d,e,f}",
		"'1 ::int4 c to_char":                    strings.Repeat("9", 2000),
	} {
		c, row := cellColumn("text", codecs.StringValue(text))
		row.ContinueWork(dataflow.Foldable(1 << 23))
		_, err := Compile(postfix(t, form, c), byID).Func()(row, 0)
		if e := sqlstate.As(err); !errors.Is(err, dataflow.ErrTooMuchWork) && (e == nil || e.Code != sqlstate.ProgramLimitExceeded) {
			t.Errorf("%s: %v", form, err)
		}
	}
	set, err := CallSet("generate_series", Int(1), Int(1e15))
	if err != nil || sqltype.Integer(set.Count.Value) != 1e15 {
		t.Errorf("a series of integers should be counted: %v, %v", set, err)
	}
}

// FuzzTimesAndTemplates checks that every error has a SQLSTATE, and that the text of every result can be read again.
func FuzzTimesAndTemplates(f *testing.F) {
	f.Add("Jan 8 1999 04:05:06.5 pm +02 BC", "Mon DDth Y,YYY HH:MI:SS.MS am TZH")
	f.Add("1-2 -3.5 days 04:05 ago", "FMS9,990.09th")
	f.Add(`{{1,"a"},{NULL,2}}`, "9.9EEEE")
	f.Add(`{"a":[1e3,null]}`, "IYYY-IW-ID RN")
	f.Add("-12.5", "99V9PR")
	f.Fuzz(func(t *testing.T, text, template string) {
		check := func(e *Expr, err error) *Expr {
			var v codecs.Value
			if err == nil {
				v, err = e.Eval()
			}
			if err != nil && sqlstate.As(err) == nil {
				t.Fatal(err)
			}
			if err != nil || v.IsNull() {
				return Null(sqltype.Of(sqltype.Numeric))
			}
			written := e.Type.Format(v)
			again, err := e.Type.Parse(written)
			if !e.Type.Is(sqltype.TimeTZ) && (err != nil || e.Type.Format(again) != written) { // UTC+20 gives too large an offset
				t.Fatalf("%s is read as %v, %v", e, again, err)
			}
			return e
		}
		for typ := range strings.FieldsSeq(allTimes + " jsonb text[] numeric float8") {
			check(Call("to_char", check(Cast(Text(text), parameterOf(typ).Type)), Text(template)))
		}
		check(Call("to_timestamp", Text(text), Text(template)))
		check(Call("to_number", Text(text), Text(template)))
	})
}

func BenchmarkTimes(b *testing.B) {
	const date, moment = "1998-06-17", "1998-06-17T09:30:00.250000Z"
	for _, c := range []struct{ typ, cell, form string }{
		{"date", date, beforeJuly}, {"date", date, "c c <"}, {"date", date, "'year c extract"},
		{"timestamptz", moment, "'hour c date_trunc"}, {"timestamptz", moment, "c '1_h ::interval +"},
		{"timestamptz", moment, "c 'YYYY-MM-DD to_char"}, {"timestamptz", "1998-06-17T09:30:00.250Z", "c"},
	} {
		column, row := cellColumn(c.typ, codecs.StringValue(c.cell))
		e := postfix(b, c.form, column)
		b.Run(fmt.Sprint(e), func(b *testing.B) {
			for eval := Compile(e, byID).Func(); b.Loop(); row.BeginRow() {
				if _, err := eval(row, 0); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
