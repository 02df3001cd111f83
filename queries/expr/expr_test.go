package expr

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"leat/codecs"
	"leat/dataflow"
)

// row is a row of a test by path; a path that is not in it is missing.
type row map[string]codecs.Value

// batchOf makes the batch that expressions over the given paths read.
func batchOf(paths []codecs.Path, rows ...row) *dataflow.Batch {
	b := &dataflow.Batch{Rows: len(rows)}
	b.Columns.Reset(len(rows), len(paths))
	for c, path := range paths {
		for r := range rows {
			b.Columns.Cols[c].Set(r, rows[r][path.String()])
		}
	}
	return b
}

// compiled is an expression of a test, ready to run.
type compiled struct {
	parsed *Expr
	expr   dataflow.Expr
	paths  []codecs.Path
}

func compileText(text string) (*compiled, error) {
	names := &Fields{}
	e, failure := Parse(text, names)
	if failure != nil {
		return nil, failure
	}
	return &compiled{parsed: e, expr: e.Value(), paths: names.Paths}, nil
}

func (c *compiled) eval(r row) (codecs.Value, error) { return c.expr.Eval(batchOf(c.paths, r), 0) }

func mustCompile(tb testing.TB, text string) *compiled {
	tb.Helper()
	c, err := compileText(text)
	if err != nil {
		tb.Fatalf("%s: %v", text, err)
	}
	return c
}

// outcome is the result of an evaluation as tests write it.
func outcome(v codecs.Value, err error) string {
	if err != nil {
		return "error: " + err.Error()
	}
	return literalText(v)
}

func TestExprValues(t *testing.T) {
	t.Parallel()
	r := row{
		"i": codecs.IntValue(7), "f": codecs.FloatValue(2.5), "s": codecs.StringValue("Hello"), "t": codecs.BoolValue(true),
		"big": codecs.IntValue(1<<63 - 1), "small": codecs.IntValue(-1 << 63), "a.b[0].c": codecs.IntValue(3),
		"odd": codecs.IntValue(1<<53 + 1), "o": codecs.ObjectValue(`{"x":1}`), "z": codecs.NullValue(),
		"even": codecs.FloatValue(1 << 53), "u": codecs.UintValue(1<<64 - 1), "d": {Kind: codecs.Decimal, Str: "0.10"}, "nan": codecs.FloatValue(math.NaN()),
		"texts": codecs.ArrayValue(`["0.10", "0.2"]`), "floats": codecs.ArrayValue("[0.10,\r\n0.2]"),
	}
	for _, c := range []struct{ text, want string }{
		{"i + 1", "8"}, {"i - 8", "-1"}, {"i * f", "17.5"}, {"i / 2", "3.5"}, {"i / 7", "1.0"}, {"i % 4", "3"}, {"-i % 4", "-3"},
		{"i ** 2", "49.0"}, {"-i", "-7"}, {"2 ** 3 ** 2", "512.0"}, {"i - 1 - 1", "5"}, {"a.b[0].c + a?.b[0]?.c", "6"},
		{"big + 1", "9223372036854775808"}, {"big + big + 2", `error: integer overflow in "big + big + 2"`}, {"small - 1", `error: integer overflow in "small - 1"`},
		{"big * 2", "18446744073709551614"}, {"big * 3", `error: integer overflow in "big * 3"`}, {"small * -1", "9223372036854775808"},
		{"-1 * small", "9223372036854775808"}, {"small % -1", "0"}, {"-small", "9223372036854775808"},
		{"abs(small)", "9223372036854775808"}, {"big - -1", "9223372036854775808"}, {"u * -1", `error: integer overflow in "u * -1"`},
		{"u", "18446744073709551615"}, {"u - 1", "18446744073709551614"}, {"u + 1", `error: integer overflow in "u + 1"`}, {"u - u", "0"},
		{"u % 10", "5"}, {"u / 5", "3689348814741910500.0"}, {"u == 18446744073709551615", "true"}, {"u > 18446744073709551614", "true"},
		{"u in [18446744073709551614]", "false"}, {"u in [1, 18446744073709551615]", "true"}, {"u == 18446744073709551616.0", "false"},
		{"abs(u) + 0", "18446744073709551615"}, {"int('18446744073709551615') == u", "true"}, {"int(u)", "18446744073709551615"},
		{"min(u, big)", "9223372036854775807"}, {"max(u, 1e19)", "18446744073709551615"}, {"repeat('x', u)", `error: result out of range in "repeat(\"x\", u)"`},
		{"-9223372036854775808 == small", "true"}, {"string(u)", `"18446744073709551615"`}, {"u > 123456789012345678901234567890", "false"},
		{"d", "0.10"}, {"d + d + d", "0.30"}, {"d * 3", "0.30"}, {"d * 1.19", "0.1190"}, {"d - 0.1 == 0", "true"}, {"d == 0.1", "true"}, {"d < 0.1", "false"},
		{"d in [0.1]", "true"}, {"1 - d", "0.90"}, {"d / 3", "0.03333333"}, {"d / 0.05", "2.00"}, {"d / 0", `error: division by zero in "d / 0"`},
		{"d % decimal('0.03')", "0.01"}, {"-d", "-0.10"}, {"abs(-d)", "0.10"}, {"round(d * 0.25, 2)", "0.03"}, {"round(d)", "0"}, {"ceil(d)", "1"}, {"floor(-d)", "-1"},
		{"round(decimal('1.5'), 2)", "1.50"}, {"decimal('2.675') * 100", "267.500"}, {"decimal(0.1) + decimal(0.2)", "0.3"}, {"int(d * 100)", "10"},
		{"decimal('1e3')", "1000"}, {"decimal('x')", `error: "x" is not a decimal number`}, {"decimal(u) + 1", "18446744073709551616"}, {"float(d)", "0.1"},
		{"decimal(1e307) > 1", "true"}, {"decimal(1e308)", "error: the decimal has more than 308 digits, or more than 400 after the point"},
		{"string(d)", `"0.10"`}, {"max(d, 0.2)", "0.2"}, {"d ** 2", "0.010000000000000002"}, {"z + d", "nil"}, {"d + s", `error: + of decimal and string in "d + s"`},
		{"sum(map(texts, decimal(#)))", "0.30"}, {"map(texts, decimal(#))[-1] * 3", "0.6"},
		{"sum(map(texts, decimal(#))[0:2])", "0.30"}, {"sum(map(texts, decimal(len(#))), # / 8)", "0.875"},
		{"sum(floats)", "0.30000000000000004"}, {"0.1 in map(texts, decimal(#))", "true"}, {"map(texts, decimal(#)) == floats", "true"},
		{"string(map(texts, decimal(#)))", `"[0.10,0.2]"`}, {"nan == 5", "false"}, {"nan > 5", "true"}, {"nan + d", `error: NaN has no digits in "nan + d"`},
		{"big + small", "-1"}, {"i / 0", `error: division by zero in "i / 0"`}, {"i % 0", `error: division by zero in "i % 0"`},
		{"f / 0", `error: division by zero in "f / 0"`}, {"f % 2", "0.5"}, {"-f % 2", "-0.5"}, {"4.0 % 2", "0.0"}, {"f % 0", `error: division by zero in "f % 0"`},
		{"1e308 * i", `error: result out of range: +Inf in "1e+308 * i"`}, {"(0 - i) ** 0.5", `error: result out of range: NaN in "(0 - i) ** 0.5"`},
		{"odd == 9007199254740992.0", "false"}, {"odd > 9007199254740992.0", "true"}, {"odd in [9007199254740992.0]", "false"},
		{"odd in [9007199254740993, nil]", "true"}, {"even == 9007199254740993", "false"}, {"even < 9007199254740993", "true"}, {"even == 9007199254740992", "true"},
		{"i == 7.0", "true"}, {"i in [7.0, 8]", "true"}, {"f in [1, 2.5]", "true"},
		{"i == '7'", "false"}, {"i != '7'", "true"}, {"t == 1", "false"}, {"o == i", "false"}, {"o != o", "false"},
		{"s == 'Hello'", "true"}, {"s < 'a'", "true"}, {"'é' > 'z'", "true"}, {"s + '!' + s", `"Hello!Hello"`},
		{"s contains 'ell'", "true"}, {"s startsWith 'He'", "true"}, {"s endsWith 'lo'", "true"}, {"s matches '^H.*o$'", "true"},
		{"not (s matches 'x')", "true"}, {"s not in ['a']", "true"}, {"lower(s) + upper(s)", `"helloHELLO"`}, {"trim('  x ')", `"x"`},
		{"len('héllo')", "5"}, {"1 < i < 8", "true"}, {"8 < i < 1", "false"}, {"t ? i : s", "7"}, {"z ? i : s", `"Hello"`},
		{"z ?? i", "7"}, {"m ?? z ?? 'x'", `"x"`}, {"has(z)", "true"}, {"has(m)", "false"}, {"has(a.b[0].c)", "true"},
		{"z == nil", "true"}, {"m == nil", "true"}, {"nil != i", "true"}, {"(i + z) == nil", "true"}, {"z in [nil]", "true"}, {"m in [1, nil]", "true"},
		{"z == (nil + 1)", "false"}, {"m == regexp_extract('a', 'k')", "false"}, {"i != (nil ?? nil)", "false"}, {"(nil + 1) == nil", "true"},
		{"abs(-f)", "2.5"}, {"ceil(f)", "3.0"}, {"floor(-f)", "-3.0"}, {"round(f)", "3.0"}, {"round(-f)", "-3.0"}, {"round(i)", "7"},
		{"round(2.675, 2)", "2.68"}, {"round(1.005, 2)", "1.01"}, {"round(-9.99, 1)", "-10.0"}, {"round(99.96, 1)", "100.0"}, {"round(0.04, 1)", "0.0"},
		{"round(1e300, 3)", "1e+300"}, {"round(-0.00049, 3)", "-0.0"}, {"int(f)", "2"}, {"int('-12')", "-12"}, {"float('1.5e1')", "15.0"}, {"float(i)", "7.0"},
		{"int('1.5')", `error: "1.5" is not an integer; decimal(x) converts "1.5" to a number`}, {"float('nan')", `error: "nan" is not a number`}, {"int(1e30)", `error: integer overflow`},
		{"string(i) + string(f) + string(t)", `"72.5true"`}, {"string(o)", `"{\"x\":1}"`}, {"min(i, f, 3)", "2.5"}, {"max(i, f)", "7"}, {"max(1, 1.0)", "1"},
		{"t and z", "nil"}, {"z and false", "false"}, {"z or true", "true"}, {"z or false", "nil"}, {"not z", "nil"}, {"t && !t", "false"},
		{"false and i", "false"}, {"true and i", `error: int where a bool is needed in "i"`}, {"t or i", "true"},
	} {
		got := ""
		if compiled, err := compileText(c.text); err != nil {
			got = "error: " + err.(*parseError).message
		} else {
			got = outcome(compiled.eval(r))
		}
		if digits, is := strings.CutPrefix(got, `decimal("`); is {
			got = strings.TrimSuffix(digits, `")`)
		}
		if got != c.want {
			t.Errorf("%s = %s, want %s", c.text, got, c.want)
		}
	}
}

// TestExprShortCircuit holds that and, or, ?: and ?? evaluate nothing that they do
// not need.
func TestExprShortCircuit(t *testing.T) {
	t.Parallel()
	r := row{"i": codecs.IntValue(1), "s": codecs.StringValue("x")}
	for text, want := range map[string]string{
		"i == 2 and s > 1":                 "false",
		"i == 1 or s > 1":                  "true",
		"i == 2 and s > 1 and s":           "false",
		"i == 1 ? 5 : s + 1":               "5",
		"i ?? (s + 1)":                     "1",
		"i == 1 and s > 1":                 `error: > of string and int in "s > 1"`,
		"s > 1 and i == 2":                 `error: > of string and int in "s > 1"`,
		"(i == 1 and s > 1) or (i == 1)":   `error: > of string and int in "s > 1"`,
		"i == 1 and i == 1 and (s ?? 1)":   fmt.Sprintf("error: string where a bool is needed in %q", "s ?? 1"),
		"(s ? 1 : 2) == 1":                 `error: string where a bool is needed in "s"`,
		"z and (i == 2 and s > 1) and s":   "false",
		"z and i == 1 and s":               `error: string where a bool is needed in "s"`,
		"(z and i == 2 and i == 1) == nil": "false",
	} {
		if got := outcome(mustCompile(t, text).eval(r)); got != want {
			t.Errorf("%s = %s, want %s", text, got, want)
		}
	}
}
