package functions

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"leat/codecs"
	"leat/queries/expr/internal/timepattern"
)

const (
	literalFormat = "a time format must be a literal string, like \"yyyy-MM-dd HH:mm\""
	formats       = "text in a [format](#time-formats) such as `\"dd.MM.yyyy HH:mm\"`, and back to milliseconds since 1970"
)

var format = Arg{Name: "format", Kinds: KindText, Literal: literalFormat}

var timeFormats = []*Function{
	{Name: "format_time", Also: "date_format strftime format_timestamp time_format format_date timestamptostring",
		Args: []Arg{moment, format, zone}, Result: KindText, Eval: Prepare(formatTime), Doc: formats},
	{Name: "parse_time", Also: "parse_timestamp stringtotimestamp to_timestamp to_date parse_date strptime",
		Args: []Arg{text("s"), format, zone}, Result: KindInt, Eval: Prepare(parseTime), Type: typeOfParsed, Doc: formats},
}

// pattern compiles the format of a call, which is its second argument, and reports what is not meant.
func (c *Call) pattern(reading bool) (*timepattern.Pattern, error) {
	p, err := timepattern.Compile(c.Args[1].Str)
	if err != nil {
		return nil, err
	}
	for _, mistake := range p.Mistakes(reading) {
		c.Refuse(mistake)
	}
	for _, doubt := range p.Doubts(reading) {
		c.Warn(doubt)
	}
	return p, nil
}

func formatTime(c Call) (Prepared, error) {
	in, err := c.zone(2)
	if err != nil {
		return nil, err
	}
	p, err := c.pattern(false)
	if err != nil {
		return nil, err
	}
	return withFormat(c, instants{c.Zone, cmp.Or(in, time.UTC), func(t time.Time) (codecs.Value, error) {
		if err := checkYear(t); err != nil {
			return codecs.Value{}, err
		}
		var memory [64]byte
		text, err := p.Append(memory[:0], t)
		return codecs.StringValue(string(text)), err
	}}.of), nil
}

func parseTime(c Call) (Prepared, error) {
	in, err := c.zone(2)
	if err != nil {
		return nil, err
	}
	p, err := c.pattern(true)
	if err == nil {
		err = p.CheckReadable()
	}
	switch {
	case err != nil:
		return nil, err
	case !p.HasDate() && in != nil && in.String() != "UTC":
		c.Warn("the format has no date, so the result is milliseconds since midnight, and the zone does not change it")
	case p.HasDate() && in == nil && c.Zone == nil && !p.HasZone():
		return nil, errors.New(`the format has no time zone: pass one as the last argument, like parse_time(s, ` +
			`"dd.MM.yyyy", "Europe/Berlin")`)
	}
	in = cmp.Or(in, c.Zone)
	return withFormat(c, func(s codecs.Value) (codecs.Value, error) {
		ms, err := p.Parse(s.Str, in)
		switch {
		case errors.Is(err, timepattern.ErrMismatch):
			return s, fmt.Errorf("%s does not match the time format %s", codecs.Excerpt(s.Str), c.Args[1].Str)
		case err != nil:
			return s, fmt.Errorf("%s: %w", codecs.Excerpt(s.Str), err)
		}
		return codecs.IntValue(ms), nil
	}), nil
}

// typeOfParsed returns the type of parse_time, which is a time of day if the format has no date.
func typeOfParsed(args []Operand) *codecs.Type {
	t := &codecs.Type{Kinds: KindInt.Set(), Logical: codecs.LogicalTimestamp}
	if p, err := timepattern.Compile(args[1].Literal.Str); err == nil && !p.HasDate() {
		t.Logical = codecs.LogicalTime
	}
	return t
}

// withFormat is like applied, but also counts the work for each character of the format.
func withFormat(c Call, f One) Prepared {
	const stepsPerCharacter = 8
	return spending(CallWork+stepsPerCharacter*len(c.Args[1].Str), f)
}
