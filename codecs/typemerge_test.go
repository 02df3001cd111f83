package codecs

import "testing"

// TestMergedRecursive: merging ends for different recursive types, and keeps what it knows above the recursion.
func TestMergedRecursive(t *testing.T) {
	t.Parallel()
	chain := func(member string, kind Kind) *Type {
		link := &Type{Kinds: Kinds(Object, Null)}
		link.Fields = []TypeField{{Name: member, Type: ScalarType(Kinds(kind))}, {Name: "next", Type: link}}
		return link
	}
	a, b := chain("a", Int), chain("b", String)
	both := a.Merged(b)
	if len(both.Fields) != 3 || both.Fields[0].Type.Kinds != Kinds(Int, Missing) || both.Fields[1].Type.Known() {
		t.Errorf("two recursive types give %+v", both)
	}
	if same := a.Merged(a.Without(Kinds(Null))); !same.Fields[1].Type.Known() {
		t.Errorf("the same recursive type gives %+v", same)
	}
}
