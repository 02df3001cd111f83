package scalar

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"leat/queries/sql/sqltype"
)

// edgeValues has texts for each type, separated by semicolons. # is a random digit.
var edgeValues = map[string]string{
	"bool": "t;f",
	"int2": "0;1;-1;#;-##;181;32767;-32768",
	"int4": "0;1;1;2;2;3;-1;-2;#;1#;-##;2###;46341;2147483647;-2147483648",
	"int8": "0;1;-1;#;-###;3037000500;9007199254740993;9223372036854775807;-9223372036854775808",
	"numeric": "0;0.00;1;-1;2;10;0.5;-2.5;1.10;0.9;#;#.##;-##.###;0.000##;1.00000#;10000;9999.995;#####.#;999999999999999999;" +
		"-#########.########;####################.#####################;1e-20;1e40;NaN;Infinity;-Infinity",
	"float4": "0;-0;1;-1.5;2.5;0.1;#.##;1e-4;123456#;3####e5;3e38;1e-38;NaN;Infinity;-Infinity",
	"float8": "0;-0;1;-1;2;0.5;-2.5;0.1;1000;#;#.##;0.#####;-##.#####;1e15;1e23;1e-5;2147483647.5;1e300;1e-300;NaN;Infinity;" +
		"-Infinity",
	"text":         `;a;b;ab;abcabc;Ab cD_e1f;  a ;äÖ日本;ä;,;a,b,,c;%b%;a_;it's \ "x";user;1#`,
	"varchar":      ";a;a ;abc;1#",
	"bpchar":       ";a;a  ;ab;a\x01",
	"bpchar(3)":    ";a;ab;äbc;a\x01",
	"varchar(2)":   ";a;a ;äb",
	"numeric(5,2)": "0;1;#.##;-999.99;NaN",
	"bytea":        `;a;abc;\x00ff5c;\xc3a4;` + strings.Repeat("#", 57),
	"oid":          "0;#;###;4294967295",
	"uuid":         "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a1#;00000000-0000-0000-0000-000000000000",
	"date":         "2024-02-29;2026-01-31;19##-12-1#;0044-03-15 BC;12000-01-01;infinity;-infinity",
	"time":         "00:00;24:00;1#:3#:0#.###;23:59:59.999999",
	"timetz":       "00:00+00;01:00+01;1#:3#:0#.###-05:30",
	"timestamp":    "2024-02-29;2026-01-31 23:59:59.999999;19##-12-1# 0#:1#:2#.#;0044-03-15 12:00 BC;infinity;-infinity",
	"timestamptz":  "2024-02-29;2026-03-29 01:30+00;20##-10-2# 0#:1#:2#.##+02;12000-01-01;infinity;-infinity",
	"interval":     "0;1 mon;30 days;24:00;-1 day;1# min;# years # mons -## days 0#:1#:2#.###;-0.000001 s",
	"jsonb":        `null;true;1;1.50;"a";"1";[];{};[1,"a",null,[2]];{"a":1,"b":{"a":[1,null]},"ab":null};{"a":1.0}`,
	"int4[]":       "{};{1};{1,2,#};{2,NULL,1};{{1,2},{3,4}}",
	"text[]":       `{};{a};{b,a};{0};{b,a,-1};{a,NULL};{"a b","","NULL",ä}`,
	"numeric[]":    "{};{1.0};{1,NaN,0.50};{NULL}",
	"interval[]":   `{};{"1 mon"};{"30 days",NULL}`,
	"unknown":      "1;2;a;1.5;t;2024-02-29;{}",
}

const (
	sampleUnits = "year;quarter;month;week;day;hour;minute;second;milliseconds;epoch;dow;doy;isoyear;century;timezone;x"
	sampleZones = "UTC;Europe/Berlin;America/New_York;Asia/Kolkata;x"
	sampleFlags = ";i;g;gi;n;x;q;z"
	// sampleInputs are read as each type that is not a time.
	sampleInputs = `; 1 ;+1;-0;1.;.5;1e3;1e;1 2;1_0;--1;32768;2147483648;9223372036854775808;1e23;33554450;1e39;1e-50;1e400;nan;-inf;` +
		`+Infinity;tr;YES;o;of;\x4 1;\x41 42;\101\\;\9;{A0EEBC999C0B4EF8BB6D6BB9BD380A11};a0ee-bc99;abc   ;abcd`
)

// argumentValues replaces the texts of some arguments, by the name of the function and the index.
var argumentValues = map[string]string{
	"extract 0": sampleUnits, "date_part 0": sampleUnits, "date_trunc 0": sampleUnits, "date_trunc 2": sampleZones,
	"timezone 0": sampleZones, "make_timestamptz 6": sampleZones, "regexp_like 2": sampleFlags,
	"regexp_match 2": sampleFlags, "regexp_split_to_array 2": sampleFlags, "regexp_count 3": sampleFlags,
	"regexp_replace 3": sampleFlags, "regexp_replace 5": sampleFlags, "regexp_substr 4": sampleFlags,
	"regexp_instr 5": sampleFlags, "encode 1": "hex;base64;ESCAPE;x", "decode 1": "hex;base64;escape;x",
	"decode 0": `;61;YQ==;YW Jj;\141\\;x`, "convert_to 1": "UTF8", "convert_from 1": "utf-8",
	"format 0":  "%s;%I %L;%2$s %1$s %s;%5s|%-5s|;%%%;%d;%0$s;100%%",
	"to_char 1": "YYYY-MM-DD HH24:MI:SS.US;FMDay, DDth Mon;9999.99;FM990.00", "to_number 0": "12.5;-1,234",
	"to_number 1": "99.9;S9,999", "to_date 0": "2024-02-29;2023-02-29;x", "to_date 1": "YYYY-MM-DD",
	"to_timestamp 0": "2024-02-29 13:05;2024-13-01", "to_timestamp 1": "YYYY-MM-DD HH24:MI",
}

// sample is a literal with the name of its type.
type sample struct {
	typ, text string
	null      bool
}

func (s sample) String() string {
	text := quoteText(s.text)
	if s.null {
		text = "NULL"
	}
	if s.typ == "unknown" {
		return text
	}
	return "(" + text + "::" + s.typ + ")"
}

func (s sample) constant() (*Expr, error) {
	if s.null {
		return Null(parameterOf(s.typ).Type), nil
	}
	return Cast(Text(s.text), parameterOf(s.typ).Type)
}

// probes makes random expressions.
type probes struct {
	*rand.Rand
	calls int
	seen  map[string]bool
	list  []probe
}

func (p *probes) oneOf(choices string) string {
	list := strings.Split(choices, ";")
	return list[p.IntN(len(list))]
}

// sample chooses among some texts, or among the edgeValues if there are none.
func (p *probes) sample(typ, texts string) sample {
	return sample{typ: typ, null: p.IntN(25) == 0, text: strings.Map(func(r rune) rune {
		if r == '#' {
			return '0' + p.Int32N(10)
		}
		return r
	}, p.oneOf(cmp.Or(texts, edgeValues[typ])))}
}

func sampleTypes() []string { return slices.Sorted(maps.Keys(edgeValues)) }

func (p *probes) anyType() string { return sampleTypes()[p.IntN(len(edgeValues))] }

// related returns values of types that often meet, or rarely of any types.
func (p *probes) related(n int) (args []sample) {
	family := strings.ReplaceAll(p.oneOf("int2 int4 int8 numeric numeric(5,2) float4 float8;int4 numeric unknown;"+
		"text varchar bpchar bpchar(3) varchar(2) unknown;date timestamp timestamptz;"+
		p.anyType()+";"+p.anyType()+" "+p.anyType()), " ", ";")
	for range n {
		args = append(args, p.sample(p.oneOf(family), ""))
	}
	return args
}

// add takes a format with %s for each operand.
func (p *probes) add(format string, args []sample, build func(args []*Expr) (*Expr, error)) {
	operands := make([]any, len(args))
	for i, a := range args {
		operands[i] = a
	}
	if sql := fmt.Sprintf(format, operands...); !p.seen[sql] {
		p.seen[sql], p.list = true, append(p.list, probe{sql, args, build})
	}
}

func (p *probes) call(name string, args ...sample) {
	spelled := strings.ReplaceAll(name, "%", "%%")
	if overloads()[name] != nil && !isOperator(name) && name[0] != '[' {
		spelled = `"` + name + `"` // which keeps keywords from having their own syntax
	}
	format := callText(spelled, slices.Repeat([]string{"%s"}, len(args)))
	p.add(format, args, func(args []*Expr) (*Expr, error) { return Call(name, args...) })
}

func (p *probes) signatures() {
	for _, name := range slices.Sorted(maps.Keys(overloads())) {
		for _, s := range overloads()[name] {
			for range p.calls {
				p.call(name, p.arguments(name, s)...)
			}
		}
	}
}

func (p *probes) arguments(name string, s *signature) (args []sample) {
	n, element := s.required+p.IntN(len(s.params)-s.required+1), p.oneOf("int4;text;numeric;interval")
	if s.variadic {
		n += p.IntN(3)
	}
	for i := range n {
		param := s.param(i)
		typ, texts := param.Base.Name(), ""
		switch {
		case param.Array:
			typ += "[]"
		case param.pseudo == "anyarray":
			typ = element + "[]"
		case param.pseudo == "anyelement":
			typ = element
		case param.pseudo != "":
			typ = strings.Replace(p.anyType(), "unknown", "text", 1)
		case name == "make_interval", param.Is(sqltype.Int4) && (name == "repeat" || name == "right"):
			texts = "0;1;#;-#;###" // for the extremes, Postgres 15 overflows or takes seconds
		case !param.IsInteger() && name == "width_bucket":
			texts = "0;1;#;-#.##;###;NaN;Infinity" // with 16 digits more, Postgres 15 gives a wrong bucket
		case param.Is(sqltype.Text):
			texts = argumentValues[fmt.Sprint(name, " ", i)]
		}
		args = append(args, p.sample(typ, texts))
	}
	return args
}

func (p *probes) casts() {
	for _, to := range append(sampleTypes(), "numeric(2,-2)", "numeric(2,3)", "timestamp(1)", "time(0)", "varchar(1)[]") {
		t := parameterOf(to).Type
		cast := func(s sample) {
			p.add("%s::"+to, []sample{s}, func(args []*Expr) (*Expr, error) { return Cast(args[0], t) })
		}
		if to == "unknown" {
			continue
		}
		for _, from := range sampleTypes() {
			_, exists := conversion(parameterOf(from).Type, t, explicit)
			for i := 0; i == 0 || exists && i < p.calls/3; i++ {
				cast(p.sample(from, ""))
			}
		}
		for text := range strings.SplitSeq(sampleInputs, ";") {
			if !t.IsTime() && !t.Array {
				cast(sample{typ: "text", text: text})
			}
		}
	}
}

func (p *probes) overloads() {
	for range 50 * p.calls {
		p.call(p.oneOf("=;<;>=;<>;+;-;*;/;%;^;||;round;mod;power;log;left;strpos;gcd"), p.related(2)...)
		p.call(p.oneOf("-;abs;round;floor;sqrt;sign;length;octet_length;upper;md5;to_hex"), p.related(1)...)
	}
}

func (p *probes) constructs() {
	for range 15 * p.calls {
		p.call(p.oneOf("coalesce;greatest;least"), p.related(3)...)
		p.call("nullif", p.related(2)...)
		p.add("%s IS NOT DISTINCT FROM %s", p.related(2), func(a []*Expr) (*Expr, error) { return NotDistinct(a[0], a[1]) })
		list := p.related(2)
		list = append(list, p.sample(list[1].typ, ""))
		p.add("%s IN (%s, %s)", list, func(a []*Expr) (*Expr, error) {
			first, _ := list[1].constant() // Postgres has other rules for columns in the list
			second, _ := list[2].constant()
			return In(a[0], []*Expr{first, second})
		})
		p.add("lower(%s) = %s", []sample{p.phrase(2, "A;Ä"), p.phrase(2, "a;ä;A")}, nestedCalls("=", "lower"))
		truth := func() sample { return sample{typ: "bool", text: p.oneOf("t;f"), null: p.IntN(3) == 0} }
		p.add("CASE WHEN %[3]s THEN %[1]s ELSE %[2]s END", append(p.related(2), truth()), func(a []*Expr) (*Expr, error) {
			return Case(a[2:], a[:1], a[1])
		})
		p.add("NOT (%s AND %s) OR %s IS TRUE", []sample{truth(), truth(), truth()}, func(a []*Expr) (*Expr, error) {
			return Or(Not(And(a[0], a[1])), IsTrue(a[2])), nil
		})
		op, quantifier, element := p.oneOf("=;<>;<"), p.oneOf("ANY;ALL"), p.oneOf("int4;text;numeric;interval")
		p.add("%s "+op+" "+quantifier+" (%s)", []sample{p.sample(element, ""), p.sample(element+"[]", "")},
			func(a []*Expr) (*Expr, error) { return Quantified(op, quantifier == "ALL", a[0], a[1]) })
	}
}

// nestedCalls applies one function to all operands but the last, and another to its result and the last.
func nestedCalls(outer, inner string) func([]*Expr) (*Expr, error) {
	return func(args []*Expr) (*Expr, error) {
		e, err := Call(inner, args[:len(args)-1]...)
		if err != nil {
			return nil, err
		}
		return Call(outer, e, args[len(args)-1])
	}
}

// phrase returns a text of up to so many of some parts.
func (p *probes) phrase(most int, parts string) sample {
	s := sample{typ: "text"}
	for range p.IntN(most + 1) {
		s.text += p.oneOf(parts)
	}
	return s
}

func (p *probes) regexp(depth int) (text string) {
	for range 1 + p.IntN(3) {
		switch n := p.IntN(10); {
		case n == 0:
			text += p.oneOf(`^;$;\y;\m;\M;|;|`)
			continue
		case n < 4 && depth > 0:
			text += p.oneOf("(;(;(?:") + p.regexp(depth-1) + p.oneOf(";;|"+p.regexp(0)) + ")"
		default:
			text += p.oneOf(`a;a;b;b;ab;.;.;[ab];[^a];\w;\W;\s;\S;\D;[[:upper:]];ä`)
		}
		text += p.oneOf(";;;;;*;*;+;?;*?;+?;??;{2};{0,2};{1,2}?")
	}
	return text
}

func (p *probes) patterns() {
	for range 15 * p.calls {
		text, re := p.phrase(9, "a;a;a;b;b;ab; ;Ä;\n"), sample{typ: "text", text: p.regexp(2)}
		p.call("regexp_match", text, re, p.sample("text", ";;i;n"))
		p.call(p.oneOf("substring;substring;regexp_substr;regexp_split_to_array;~*"), text, re)
		p.add("(regexp_match(%s, %s))[%s]", []sample{text, re, p.sample("int4", "0;1;1;2")},
			nestedCalls("[]", "regexp_match"))
		p.call("regexp_replace", text, re, sample{typ: "text", text: `<\&\1\\\2\x>`}, sample{typ: "text", text: "g"})
		p.call("~", p.phrase(3, `a;-;];{;1;\`), p.phrase(5, `a;[;];[^;-;(;);{;};{1;,;*;?;\;\d;\x61;\W;(?i);[:digit:]`))
		p.call(p.oneOf("~~;~~*;!~~"), p.phrase(4, "a;a;b;%;Ä"), p.phrase(4, `a;b;%;%;_;\%;ä`))
		p.call("substring", text, p.phrase(6, `%;%;%;_;a;!";!";(a|b)*;[ab%];.`), sample{typ: "text", text: "!"})
	}
}
