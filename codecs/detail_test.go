package codecs

import (
	"bytes"
	"math"
	"testing"
)

func TestDetailIsNotPartOfTheValue(t *testing.T) {
	t.Parallel()
	noted, _ := ParseNumber("1.50")
	for _, v := range []Value{
		NullValue(), BoolValue(false), IntValue(-1), UintValue(math.MaxUint64), FloatValue(0.1), noted, StringValue(""),
		{Kind: Decimal, Str: "2.50"}, ObjectValue(`{"a":1}`), ArrayValue(`[]`),
	} {
		for _, d := range []Detail{Unset, NanosDetail(-1) | BranchDetail(3, ""), BranchDetail(8, "a.B")} {
			with := v.WithDetail(d)
			if with.Detail() != d || with.WithoutDetail() != v || with.Plain() != v.Plain() || Compare(with, v) != 0 ||
				!bytes.Equal(AppendKey(nil, with), AppendKey(nil, v)) {
				t.Errorf("%+v with %x is %+v", v, d, with)
			}
			array := ArrayValue("[" + string(AppendElement(nil, with)) + "]")
			if got := array.Tree().Parts[0].Value; got != with {
				t.Errorf("%+v is %+v as an element", with, got)
			}
			text := AppendDetailed(nil, array)
			details, plain := SplitDetails(nil, bytes.Clone(text))
			want := "[" + string(AppendJSON(nil, v)) + "]"
			if string(plain) != want || string(AppendJSON(nil, array)) != want || !bytes.Equal(MergeDetails(nil, details, plain), text) {
				t.Errorf("%q is split into %q and %x", text, plain, details)
			}
		}
	}
}

func TestStoredDetails(t *testing.T) {
	t.Parallel()
	for got, want := range map[Detail]Detail{
		NanosDetail(1_000_007): 0x720, BranchDetail(8, "a"): 0xE8B7BE43_68, IntegerDetail(1<<53 + 1): 0x180,
		FloatValue(math.Inf(-1)).WithFloatDetail().Detail(): 0x340,
	} {
		if got != want {
			t.Errorf("got %x, want %x", got, want)
		}
	}
	if got := string(AppendDetailed(nil, IntValue(5).WithDetail(Unset))); got != "\n\t\r\r\t\n\t\r\t5" {
		t.Errorf("the mark is %q", got)
	}
}

func TestIndentationIsNoDetail(t *testing.T) {
	t.Parallel()
	for _, space := range []string{"\r\n\t", "\r\t", "\r\r\n\t", "\r\t\r\t", "\n\t\r", "\n\t\r\r\r\t"} {
		if got := string(AppendDetailed(nil, ArrayValue("["+space+"1"+space+"]"))); got != "[1]" {
			t.Errorf("%q gives %q", space, got)
		}
	}
}

func TestFractionsOfMilliseconds(t *testing.T) {
	t.Parallel()
	for want, c := range map[string][2]int64{
		"7": {7, 0}, "0.000001": {0, 1}, "10.9": {10, 900_000}, "-0.25": {-1, 750_000},
		"1767603600000.999999": {1767603600000, 999_999},
	} {
		v := IntValue(c[0]).WithDetail(NanosDetail(c[1]))
		read, _ := ParseNumber(want)
		if got := string(AppendJSON(nil, v.WithFraction())); got != want || read.WithoutFraction() != v {
			t.Errorf("%v gives %s, and %s gives %v", c, got, want, read.WithoutFraction())
		}
	}
}
