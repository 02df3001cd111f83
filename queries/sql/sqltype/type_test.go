package sqltype

import "testing"

func TestTypesKeepTheirNames(t *testing.T) {
	for _, name := range []string{"bigint", "double precision[]", "numeric(5,-2)", "character", "character varying(7)[]",
		"timestamp(0) with time zone", "time without time zone", "interval(3)", "interval day to second(2)", "interval year"} {
		var typ Type
		if err := typ.UnmarshalText([]byte(name)); err != nil || typ.String() != name {
			t.Errorf("%s: got %s, %v", name, typ, err)
		}
	}
	for _, name := range []string{"", "money", "text(3)", "varchar(0)", "varchar(1,2)", "numeric(1001)", "interval week"} {
		if err := new(Type).UnmarshalText([]byte(name)); err == nil {
			t.Errorf("%q is accepted", name)
		}
	}
}

func TestSchemasKeepTypes(t *testing.T) {
	wider := map[Base]Base{Int2: Int8, Int4: Int8, Float4: Float8, Varchar: Text, Char: Text}
	for base := Bool; base <= JSONB; base++ {
		want := Of(base)
		if other, ok := wider[base]; ok {
			want = Of(other)
		}
		if one, array := FromCodec(Of(base).Codec()), FromCodec(Of(base).ArrayOf().Codec()); one != want || array != want.ArrayOf() {
			t.Errorf("%s becomes %s, and its array %s", Of(base), one, array)
		}
	}
}

func TestColumnsKeepTypes(t *testing.T) {
	all := []Type{vectorOf(Int2), {Base: Char, Sized: true, Size: 4}, {Base: Numeric, Sized: true, Size: 5, Scale: -2}}
	for base := Unknown; base <= Record; base++ {
		all = append(all, Of(base), Of(base).ArrayOf())
	}
	for _, want := range all {
		if got := Declared(want.Column()); got != want {
			t.Errorf("%s becomes %s", want, got)
		}
	}
}

func TestTypesKeepTheirNumbers(t *testing.T) {
	for name, want := range map[string][2]int64{
		"bigint": {20, -1}, "numeric(5,-2)": {1700, 329730}, "character varying(7)[]": {1015, 11}, `"char"`: {18, -1},
		"time(0) with time zone": {1266, 0}, "interval(3)": {1186, 2147418115}, "interval year": {1186, 327679},
		"interval day to second(2)": {1186, 470286338}, "int2vector": {22, -1},
	} {
		typ, _ := OfOID(uint32(want[0]))
		typ = typ.Modified(int32(want[1]))
		if got := [2]int64{int64(typ.OID()), int64(typ.Modifier())}; got != want || typ.String() != name {
			t.Errorf("%s: got %s with %d", name, typ, got)
		}
	}
}
