package expr

import (
	"testing"

	"leat/codecs"
)

func TestNumberFunctions(t *testing.T) {
	t.Parallel()
	r := row{"i": codecs.IntValue(1250), "f": codecs.FloatValue(-1250.5), "d": {Kind: codecs.Decimal, Str: "1249.95"},
		"u": codecs.UintValue(1<<64 - 1), "s": codecs.StringValue("b"), "z": codecs.NullValue()}
	checkValues(t, r, [][2]string{
		{"round(i, -2)", "1300"}, {"round(-i, -2)", "-1300"}, {"round(i, -4)", "0"}, {"round(f, -2)", "-1300.0"}, {"round(d, -1)", `decimal("1250")`},
		{"round(u, -1)", `error: integer overflow in "round(u, -1)"`}, {"round(i, -16)", "error: round() takes the number of digits as a literal from -15 to 15"},
		{"min(s, 'a')", `"a"`}, {"max(s, 'a', 'c')", `"c"`}, {"max(s, z)", "nil"}, {"min(s, i)", `error: min() of string and int in "min(s, i)"`}, {"min('a', 1)", "error: min() cannot compare numbers with strings"},
		{"lower(max(s, 'a'))", `"b"`}, {"max(i, 3) + 1", "1251"},
		{"exp(0)", "1.0"}, {"ln(exp(2))", "2.0"}, {"log10(1000)", "3.0"}, {"log2(8)", "3.0"}, {"ln(0)", "error: result out of range: -Inf"},
		{"round(sin(radians(30)), 12)", "0.5"}, {"cos(0)", "1.0"}, {"tan(0)", "0.0"}, {"degrees(asin(1))", "90.0"}, {"degrees(acos(0))", "90.0"}, {"round(degrees(atan(1)), 9)", "45.0"}, {"degrees(atan2(0, -1))", "180.0"}, {"asin(2)", "error: result out of range: NaN"},
		{"round(geo_distance(52.52, 13.405, 48.8566, 2.3522))", "877.0"}, {"geo_distance(91, 0, 0, 0)", "error: geo_distance() takes latitudes from -90 to 90 and longitudes from -180 to 180, not 91"}, {"geo_distance(z, 0, 0, 0)", "nil"},
		{"geo_distance(1, 2, 3)", "error: geo_distance() takes 4 arguments, not 3"},
	})
}

func TestArrayFunctions(t *testing.T) {
	t.Parallel()
	r := row{
		"l": codecs.ArrayValue(`[3, 1, null, 3.0, "b", 2]`), "n": codecs.ArrayValue(`[ 3,1,2 ]`), "e": codecs.ArrayValue("[ ]"), "z": codecs.NullValue(), "i": codecs.IntValue(2), "s": codecs.StringValue("x"),
		"items": codecs.ArrayValue(`[{"k":"b","p":2},{"k":"a","p":3},{"k":"c","p":1}]`), "o": codecs.ObjectValue(`{"a":1,"b":[2],"a":3}`),
	}
	checkValues(t, r, [][2]string{
		{"[i, s, nil, 1.5]", `[2,"x",null,1.5]`}, {"[]", "[]"}, {"[i]", "[2]"}, {"array('x')", `["x"]`}, {"array('x')[0]", `"x"`}, {"[i, [s, 'y']]", `[2,["x","y"]]`}, {"len([i, i])", "2"}, {"[1, i][-1]", "2"},
		{"i in [1, i]", "true"}, {"i in [s, 'x']", "false"}, {"z in [i, nil]", "true"},
		{"{a: i, 'b c': [s]}", `{"a":2,"b c":["x"]}`}, {"{(s): i, x: 3}", `{"x":3}`}, {"{}", "{}"}, {"{(i): 1}", `error: a field name must be a string, not int in "{(i): 1}"`}, {"{a: {b: i}}.a.b", "2"}, {"map(items, {k: .k, n: {p: .p}})[1]", `{"k":"a","n":{"p":3}}`}, {"{a: nil}", `{"a":null}`}, {"{Order Date: i, @t: 1}", `{"Order Date":2,"@t":1}`},
		{"filter(n, # > 1)", "[3,2]"}, {"filter(items, .p > 1)[0].k", `"b"`}, {"filter(e, #)", "[]"}, {"filter(z, true)", "nil"}, {"filter(n, i)", `error: int where a bool is needed in "i"`}, {"filter(n, 1)", "error: filter() takes a condition, not int"},
		{"reduce(n, #acc + #)", "6"}, {"reduce(n, #acc + #, 10)", "16"}, {"reduce(e, #acc + #)", "nil"}, {"reduce(e, #acc + #, 10)", "10"}, {"reduce(items, #acc + .k, '')", `"bac"`}, {"reduce(n, {t: #acc.t + #}, {t: 0}).t", "6"}, {"reduce(n, max(#acc, #) * i, 0)", "24"},
		{"sort(l)", `[null,1,2,3,3.0,"b"]`}, {"sort(n, 'desc')", "[3,2,1]"}, {"sort(n, s)", `error: the order must be "asc" or "desc", not "x" in "sort(n, s)"`}, {"sortBy(items, .k)[0].p", "3"}, {"map(sortBy(items, .p, 'desc'), .k)", `["a","b","c"]`}, {"sort(e)", "[]"}, {"sort(s)", `error: sort() of string in "sort(s)"`},
		{"uniq(l)", `[3,1,null,"b",2]`}, {"join(l, '-')", `"3-1-3.0-b-2"`}, {"join(n)", `"312"`}, {"join(['', s], ',')", `",x"`}, {"join(n, i)", `error: join() of int; string(x) converts it to text in "join(n, i)"`}, {"join(n, z)", "nil"},
		{"concat(n, e, [i])", "[3,1,2,2]"}, {"concat(e, e)", "[]"}, {"concat(e, n)", "[3,1,2]"}, {"concat(n, z)", "nil"}, {"reverse(n)", "[2,1,3]"}, {"reverse('héy')", `"yéh"`},
		{"keys(o)", `["a","b"]`}, {"keys('a')", "error: keys() takes object, not string"}, {"get(1, 2)", "error: get() takes object or array, not int"}, {"concat(1, s)", "error: concat() takes string or array, not int"}, {"values(o)", "[3,[2]]"}, {"toPairs(o)", `[["a",3],["b",[2]]]`}, {"fromPairs(toPairs(o))", `{"a":3,"b":[2]}`}, {"fromPairs([1, 2])", `error: fromPairs() takes pairs like ["a", 1] in "fromPairs([1, 2])"`}, {"fromPairs(map(items, [.k, .p]))", `{"b":2,"a":3,"c":1}`},
		{"get(o, 'a')", "3"}, {"get(o, s)", "nil"}, {"get(n, i)", "2"}, {"get(n, -1)", "2"}, {"get(n, 5)", "nil"}, {"get(o, 1)", `error: get() takes an object and a name, or an array and an index, not object and int in "get(o, 1)"`}, {"merge(o, {b: i, c: 1})", `{"a":3,"b":2,"c":1}`},
		{"toJSON(s)", `"\"x\""`}, {"toJSON(n)", `"[3,1,2]"`}, {"fromJSON('{\"a\":[1, {\"b\":2.50}]}').a[1].b", "2.5"}, {"string(fromJSON('[2.50]')[0])", `"2.50"`}, {"string(round(fromJSON('[1.7e308]')[0], -1))", `"1.7e+308"`}, {"fromJSON(' 5 ') + 1", "6"}, {"fromJSON('\"\\\\u00e9\"')", `"é"`}, {"fromJSON('null') == nil", "true"}, {"fromJSON('[1,2] [3]')", `error: "[1,2] [3]" is not valid JSON: invalid JSON at line 1, column 7 (offset 6): '[' where the end is expected`}, {"fromJSON(s)", `error: "x" is not valid JSON: invalid JSON at line 1, column 1 (offset 0): 'x' where a value is expected in "fromJSON(s)"`},
		{"try(fromJSON(s), i)", "2"}, {"try(fromJSON(s).a)", "nil"}, {"try(i / 0, 'none')", `"none"`}, {"try(i + 1, 0)", "3"}, {"try(z, 1)", "nil"}, {"try(i / 0) == nil", "true"},
	})
}

func TestEncodings(t *testing.T) {
	t.Parallel()
	r := row{"s": codecs.StringValue("héllo wörld"), "b": codecs.BytesValue("\xff\x01"), "z": codecs.NullValue()}
	checkValues(t, r, [][2]string{
		{"toBase64('hé')", `"aMOp"`}, {"toBase64(b)", `"/wE="`}, {"fromBase64('aMOp')", `"hé"`}, {"fromBase64('_wE')", `error: "_wE" does not decode to UTF-8 text; bytes(s, "base64") decodes it`}, {"fromBase64('a!')", `error: "a!" is no base64`},
		{"toHex(b)", `"ff01"`}, {"fromHex('68C3A9')", `"hé"`}, {"fromHex('6')", `error: "6" is no hex`}, {"toHex(bytes('_wE', 'base64'))", `"ff01"`}, {"toHex(bytes(s[:2]))", `"68c3a9"`}, {"bytes(s, 'utf')", `error: bytes() decodes "hex" and "base64", not "utf" in "bytes(s, \"utf\")"`}, {"bytes('ff01', 'hex') == b", "true"}, {"bytes(z)", "nil"},
		{"words('  a b\tc ')", `["a","b","c"]`}, {"words('')", "[]"}, {"initcap('the QUICK-brown 2nd')", `"The Quick-brown 2nd"`}, {"indexOf(s, 'l', 4)", "9"}, {"indexOf(s, 'h', 1)", "-1"}, {"indexOf(s, '', 3)", "3"}, {"indexOf(s, 'd', 99)", "-1"},
	})
}

func TestTimeFormats(t *testing.T) {
	t.Parallel()
	r := row{"t": codecs.IntValue(1357035300123), "s": codecs.StringValue("1.1.2013 10:15"), "z": codecs.NullValue()}
	checkValues(t, r, [][2]string{
		{"format_time(t, 'yyyy-MM-dd HH:mm:ss.SSS')", `"2013-01-01 10:15:00.123"`}, {"format_time(t, 'EEEE, d MMM yy, h:mm a XXX', 'America/New_York')", `"Tuesday, 1 Jan 13, 5:15 AM -05:00"`}, {"format_time(z, 'yyyy')", "nil"},
		{"format_time(t, \"yyyyMMdd'T'HHmmss\")", `"20130101T101500"`}, {"format_time(t, \"h 'o''clock'\")", `"10 o'clock"`}, {"format_time(t, 'yyyy_d')", `"2013_1"`}, {"format_time(t, 'yyyy-mmm')", "error: mmm has no meaning in a time format, which has at most 2 m in a row"},
		{"parse_time(s, 'd.M.yyyy HH:mm', 'UTC')", "1357035300000"}, {"parse_time(s, 'd.M.yyyy HH:mm', 'Europe/Berlin')", "1357031700000"}, {"parse_time('2013-01-01 10:15 +0100', 'yyyy-MM-dd HH:mm Z')", "1357031700000"},
		{"parse_time(s, 'yyyy-MM-dd', 'UTC')", `error: "1.1.2013 10:15" does not match the time format yyyy-MM-dd in "parse_time(s, \"yyyy-MM-dd\", \"UTC\")"`}, {"parse_time(s, 'yyyy')", `error: the format has no time zone: pass one as the last argument, like parse_time(s, "dd.MM.yyyy", "Europe/Berlin")`}, {"format_time(t, s)", `error: a time format must be a literal string, like "yyyy-MM-dd HH:mm"`},
	})
}

func TestFindAndFlatten(t *testing.T) {
	t.Parallel()
	r := row{"l": codecs.ArrayValue(`[{"k":"a","v":[1, 2]},{"k":"b","v":[ ]},{"k":"a"},{"v":[[3]]}]`), "z": codecs.NullValue()}
	checkValues(t, r, [][2]string{
		{"find(l, .k == 'a').v[1]", "2"}, {"find(l, .k == 'c')", "nil"}, {"find(z, # > 1)", "nil"},
		{"flatten(map(l, .v))", "[1,2,[3]]"}, {"flatten(find(l, .k == 'b').v)", "[]"}, {"flatten(z)", "nil"},
		{"flatten(l)", `error: flatten() takes an array of arrays, and an element is object in "flatten(l)"`},
	})
}
