package scalar

import (
	"slices"
	"strings"

	"leat/codecs"
	"leat/dataflow"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// The probes for times, jsonb, arrays and sets that need more than the edge values of their signatures.

const (
	sampleDates = "2024-02-29;2023-02-29;199#-0#-1#;1999-1-8;January 8, 1999;1/#/1999;18/1/1999;01/02/03;1999-Jan-08;" +
		"Jan-08-1999;08-Jan-99;99-Jan-08;8 Sept 2001;Fri, 08 Jan 1999;19990108;990108;1999.008;J2451187;1999/1/8;" +
		"0000-01-01;0099-01-08;294276-12-31;2026-03-29;2026-10-25;2026-01"
	sampleClocks = "04:05;4:5:6;02:30:00;04:05:06.#######;23:59:60;24:00;24:00:01;12:61;040506;0405;04:05 PM;12:00 am;" +
		"13:00 pm;05:06.5"
	sampleOffsets = ";;;Z;+02; -8;-0800;+05:30:15;+16; PST; UTC+3; europe/berlin; Mars/Base; xyz; BC"
	sampleMoments = "20##-01-0# 0#:1#:2#.######;19##-12-3# 1#:0#;20##-0#-1# 12:00;2000-12-31;0001-01-01;0#01-06-01 BC;" +
		"2026-10-25 0#:30;2026-03-29 0#:30;12000-02-29 23:59:59.5"
	sampleLengths = "# y -1# mon;-1# mon ## d -##:1#:2#.###;#### y ### d ###:00;1 mon -1 s;-## d 1 s;##.### s"
	sampleFields  = "us;ms;second;min;HOURS;day;week;month;quarter;year;decade;century;millennium;isoyear;julian;epoch;" +
		"dow;isodow;doy;timezone_hour;timezone_minute"
	clockKeywords = "HH;HH12;HH24;MI;SS;MS;US;FF1;FF4;SSSS;AM;p.m.;YYYY;YYY;YY;Y;MM;DDD;DD;W;WW;Q"
	dateKeywords  = "Y,YYY;IYYY;IY;BC;a.d.;MONTH;Month;mon;Day;DY;IDDD;D;ID;IW;CC;J;RM;rm;TZ;TZH;TZM;OF"
)

// differsInTimesOrJSONB is the part of differsAsDocumented for these types.
func (p probe) differsInTimesOrJSONB(name, got, want string) bool {
	failed, fails := !strings.Contains(got, " "), !strings.Contains(want, " ")
	switch name {
	case "make_interval": // Postgres 15 wraps around
		return got == sqlstate.DatetimeFieldOverflow && strings.Contains(p.sql, "214748364")
	case "to_char":
		return fails && strings.Contains(p.sql, "NaN")
	}
	to := parameterOf(p.sql[strings.LastIndex(p.sql, ":")+1:])
	isText := len(p.args) == 1 && (to.IsTime() || to.Is(sqltype.JSONB))
	return isText && failed && fails && got[:2] == want[:2] ||
		strings.HasPrefix(want, "jsonb[]") && got == strings.ReplaceAll(want, `"null"`, "NULL")
}

func textSample(text string) sample { return sample{typ: "text", text: text} }

// literal reads a quoted literal as a type.
func (p *probes) literal(typ, text string) {
	p.add("%s::"+typ, []sample{p.sample("unknown", text+";"+text)}, func(a []*Expr) (*Expr, error) {
		return Cast(a[0], parameterOf(typ).Type)
	})
}

func (p *probes) times() {
	for op := range mirrors {
		for _, at := range []string{"2026-01-04 12:00", "2026-01-05", "2026-01-05 12:00"} {
			operands := []sample{{typ: "date", text: "2026-01-05"}, {typ: "timestamp", text: at}}
			p.call(op, operands...)
			p.add("%[2]s "+op+" %[1]s", operands, func(a []*Expr) (*Expr, error) { return Call(op, a[1], a[0]) })
		}
	}
	for range 10 * p.calls {
		clock := p.oneOf(sampleClocks) + p.oneOf(sampleOffsets)
		p.literal(p.oneOf("date;timestamp;timestamptz;timestamptz(2)"), p.oneOf(sampleDates)+" "+clock)
		p.literal(p.oneOf("date;timestamptz"), p.oneOf(sampleDates+";epoch;-Infinity;;Jan 8 04:05 1999;2026-01-05T"+clock))
		p.literal(p.oneOf("time;timetz;time(1)"), p.oneOf(clock+";"+clock+";2026-07-01 04:05"+p.oneOf(sampleOffsets)))
		fields := p.oneOf(";;;;(1); year; month; day; hour; day to minute; minute to second; year to month; second(2)")
		p.literal("interval"+fields, p.phrase(2, "# y ;-#.## years ;#.# mons ;-#.#weeks ;## d ;+0.5 day ;1 decade ;@ ").text+
			p.oneOf(";;#;-#.#;1-#;-1-1#;# #:1#;-##:##:0#.##;#h #m;#.#### s;# ms # us;# hours ago;# parsecs"))
		p.literal("interval", p.oneOf("P#Y-#M#DT#H#M#.##S;P#.#W;PT-0.5S;P0001-02-03T04:05:06;P1X;3000000000 days"))

		moment := p.sample(p.oneOf("timestamp;timestamptz"), sampleMoments)
		other, length := p.sample(moment.typ, sampleMoments), p.sample("interval", sampleLengths)
		p.call(p.oneOf("extract;date_trunc"), p.sample("text", sampleFields), []sample{moment, length}[p.IntN(2)])
		p.call(p.oneOf("age;-"), moment, other)
		p.call("date_bin", p.sample("interval", "1# min;# days 1 s"), moment, other)
		p.call(p.oneOf("justify_hours;justify_days;justify_interval"), length)
		p.call("timezone", p.sample("text", "europe/BERLIN;Europe/Berlin;CET;pdt;UTC+3;-05:30;Etc/GMT+2"), moment)
		var ends []sample
		for range 4 {
			ends = append(ends, sample{typ: "time", text: p.oneOf("1:00;2:00;3:00;4:00"), null: p.IntN(5) == 0})
		}
		p.call("overlaps", ends...)
	}
}

// readTemplates has templates for to_timestamp, each with texts for it.
var readTemplates = []string{
	"YYYY-MM-DD|20##-0#-##;2024/1/2 x; 2024 - 1 - 2;2024-01;20240102;-44-03-15;x",
	"YYYYMMDDHH24MI|20##0#1#1#3#;202401;20241",
	"DD Mon YY|0# dec ##;5 December 20;5Jan2020",
	"Day, FMMonth DDth, Y,YYY BC|Friday, May 1st, 2,020 AD;monday   , MARCH 2#th, 0,044 BC",
	"YYY DDD|### ###;2024 366", "IYYY-IW-ID|20##-1#-3;2020-53-7", "IYYY IDDD|20## 1##", "IYYY-MM|2020-01",
	"YYYY WW|20## 2#", "YYYY RM W|2020 VIII 2;2020 xii 1", "J|24#####", "CC YY|2# 1#", "YYYY SSSS|2020 #####",
	"HH:MI:SS.MS AM|1#:2#:3#.# PM;12:00:00.### am", "HH24:MI:SS.US|2#:##:##.####", "SS.FF2|1#.####",
	`YYYY-MM-DD"T"HH24:MI TZH:TZM|2020-01-02T03:04 -0#:30;2020-01-02T03:04-05;2020-01-02 03:04 +1#`,
	"FXYYYY MON|2000 JUN;2000  JUN", "YYYY YYYY|2020 202#",
}

func (p *probes) templates() {
	template := func(keywords string) (s sample) {
		for range 3 {
			s = textSample(s.text + p.oneOf(";;FM") + p.oneOf(keywords) + p.oneOf(`;;;th;TH`) + p.oneOf(` ;-;"Dä\""`))
		}
		return s
	}
	for range 15 * p.calls {
		p.call("to_char", p.sample(p.oneOf("timestamp;timestamptz"), sampleMoments), template(clockKeywords+";"+dateKeywords))
		p.call("to_char", p.sample("interval", sampleLengths), template(clockKeywords))
		format, texts, _ := strings.Cut(readTemplates[p.IntN(len(readTemplates))], "|")
		p.call(p.oneOf("to_date;to_timestamp"), p.sample("text", texts), textSample(format))

		places := p.oneOf("9;999;0999;9,990;99G999G999") + p.oneOf(";;.9;.00;D099;.990")
		format = p.oneOf(";FM") + strings.Replace(p.oneOf(`_;_;S_;_S;MI_;_MI;PL_;SG_;_PR;L_;$_" x";_th;S_MI`), "_", places, 1)
		number := p.sample(p.oneOf("numeric;numeric;float8"), "0;0.#;-0.0##;#;-##;###.##;-####.#;#######.####;9.999;NaN")
		p.call("to_char", number, textSample(format))
		p.call("to_char", []sample{number, p.sample("int4", "#;-##;####")}[p.IntN(2)],
			p.sample("text", "RN;FMrn;9.99EEEE;99V99;.99;FM.99;9999TH;;"+format))
		p.call("to_number", p.sample("text", "#;-##.#;#,###.##;##.#-;<##>;$##; #;+#.####;x"), textSample(format))
	}
}

func (p *probes) document(depth int) string {
	kind := p.IntN(4)
	if depth == 0 || kind == 0 {
		return p.oneOf(`null;true;1;1.0;-2e2;0.10;12345678901234567890.123;"a";"b";"\u00e4\n"`)
	}
	parts := make([]string, p.IntN(4))
	for i := range parts {
		parts[i] = p.document(depth - 1)
		if kind > 1 {
			parts[i] = p.oneOf(`"a";"b";"aa";"0"`) + ": " + parts[i]
		}
	}
	if kind > 1 {
		return "{" + strings.Join(parts, ",") + "}"
	}
	return "[" + strings.Join(parts, " ,") + "]"
}

func (p *probes) documents() {
	for range 10 * p.calls {
		doc, other := p.sample("jsonb", p.document(3)), p.sample("jsonb", p.document(1+p.IntN(2)))
		path := p.sample("text[]", "{"+p.phrase(1, "a,;b,;0,;-1,").text+p.oneOf("a;aa;0;1;-1;9;-9")+"}")
		p.call(p.oneOf("@>;@>;<;=;||"), doc, other)
		p.call(p.oneOf("#>;#>>;#-;-;?|;?&"), doc, path)
		p.call(p.oneOf("jsonb_set;jsonb_insert"), doc, path, other, p.sample("bool", ""))
		p.call(p.oneOf("jsonb_pretty;jsonb_strip_nulls"), doc)
		// A record has its members in any order, and its numbers in any notation.
		if tree, _ := codecs.ParseTree(doc.text); !tree.IsNull() && !doc.null {
			p.add("%s #>> %s", []sample{doc, path}, func(a []*Expr) (*Expr, error) {
				return Call("#>>", Decode(Constant(tree.Value, a[0].Type), codecs.UnknownType()), a[1])
			})
		}
		p.literal("jsonb", p.phrase(3, `[;];1;,;"\u0000";"a";-0;1e2; ;nul`).text)
		p.literal("text[]", "{"+p.phrase(5, `a;a;,;,; ;"b ,";null;\,;"`).text+"}")
		p.literal("int4[]", p.oneOf("{{1},{2,3}};{{1},2};{1,{2}}; { {1, 2} , {3,4}} ;{1}x;{x};1;{{{{{{{1}}}}}}}"))
		p.call("array[]", p.related(2)...)
		p.call("[]", p.sample("int4[]", ""), p.sample("int8", "1;2;3"), p.sample("numeric", "0;1;1.5"))
	}
}

func (p *probes) sets() {
	for range 4 * p.calls {
		number, moment := p.oneOf("int4;int8;numeric"), p.oneOf("date;timestamp")
		p.set("generate_series", p.sample(number, "1;#;-#"), p.sample(number, "#;-#"))
		p.set("generate_series", p.sample(number, "1;#;-#"), p.sample(number, "#;-#"), p.sample(number, "0;2;-3"))
		p.set("generate_series", p.sample("numeric", "#;#.##"), p.sample("numeric", "#.###;NaN"), p.sample("numeric", "1.#;-2"))
		const extremes = "-9223372036854775808;9223372036854775807"
		p.set("generate_series", p.sample("int8", extremes), p.sample("int8", extremes), p.sample("int8", extremes))
		p.set("generate_series", p.sample(moment, "2024-01-31;2024-03-1# 0#:00"), p.sample(moment, "2024-05-31;2024-01-01"),
			p.sample("interval", "1 mon;-1 mon;0;2# days -1 s;-5## hours"))
		array := p.sample(p.oneOf("int4[];text[];numeric[];interval[]"), "")
		p.set("unnest", array)
		p.set("generate_subscripts", array, p.sample("int4", "1;2"))
		p.set(p.oneOf("string_to_table;regexp_split_to_table"), p.sample("text", ""), p.sample("text", ",;b;"))
		p.set(p.oneOf("jsonb_each;jsonb_each_text;jsonb_object_keys"), p.sample("jsonb", p.document(2)))
		p.set(p.oneOf("jsonb_array_elements;jsonb_array_elements_text"), p.sample("jsonb", "["+p.document(1)+",null];{}"))
	}
}

// set compares the types and the values of all rows of a call, as one text.
func (p *probes) set(name string, args ...sample) {
	cells, columns := "pg_typeof(a), a", "a"
	if strings.HasPrefix(name, "jsonb_each") {
		cells, columns = cells+", pg_typeof(b), b", "a, b"
	}
	from := callText(name, slices.Repeat([]string{"%s"}, len(args))) + " t(" + columns + ")"
	p.add("(SELECT concat(string_agg(concat("+cells+"), '')) FROM "+from+")", args, func(a []*Expr) (*Expr, error) {
		set, err := CallSet(name, a...)
		if err != nil {
			return nil, err
		}
		eval := many(func(b *dataflow.Batch, _ []codecs.Value) (codecs.Value, error) { return setText(set, b) })
		return newCall(function{eval: eval, nulls: true}, sqltype.Of(sqltype.Text), a...), nil
	})
}

func setText(set *Set, row *dataflow.Batch) (codecs.Value, error) {
	eval := func(e *Expr) (codecs.Value, error) { return Compile(e, byID).Func()(row, 0) }
	source := set.Array
	if source == nil {
		source = set.Count
	}
	v, err := eval(source)
	if err != nil {
		return v, err
	}
	elements, text := make([]codecs.Value, v.Int()), ""
	for _, element := range v.Parts() {
		elements = append(elements, element)
	}
	for i, element := range elements {
		for _, column := range set.Columns(Constant(element, set.Element), Int(int64(i+1))) {
			if v, err = eval(column); err != nil {
				return v, err
			}
			text += column.Type.String()
			if !v.IsNull() {
				text += column.Type.Format(v)
			}
		}
	}
	return codecs.StringValue(text), nil
}
