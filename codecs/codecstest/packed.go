package codecstest

import (
	"slices"
	"testing"

	"leat/codecs"
	"leat/codecs/packed"
)

// ComparePacked decodes each array of a valid record with element paths for all that it contains, and compares the
// cells with the JSON text of the record. It returns the number of packed arrays.
func ComparePacked(t testing.TB, decoder func([]codecs.Path) codecs.Decoder, record []byte) (arrays int) {
	t.Helper()
	whole, _ := One(decoder([]codecs.Path{{}}), record)
	paths := pathsIn(codecs.Path{}, whole)
	cells, reason := One(decoder(paths), record)
	if reason != "" {
		t.Fatalf("% x is refused with element paths: %s", record, reason)
	}
	for k, path := range paths {
		if _, isArray := path.Elements(); isArray && cells[k].Kind == codecs.Array {
			arrays += compareCell(t, path, cells[k], valueAt(whole[0], path))
		}
	}
	return arrays
}

// pathsIn returns at, which leads to one of values, and the paths of all members in these values.
func pathsIn(at codecs.Path, values []codecs.Value) (paths []codecs.Path) {
	var names []string
	var elements []codecs.Value
	members, self := map[string][]codecs.Value{}, at
	for _, v := range values {
		for name, part := range v.Parts() {
			if v.Kind == codecs.Array {
				elements = append(elements, part)
				continue
			}
			if members[name] == nil {
				names = append(names, name)
			}
			members[name] = append(members[name], part)
		}
	}
	if slices.ContainsFunc(values, func(v codecs.Value) bool { return v.Kind == codecs.Array }) {
		self = at.WithElements(pathsIn(codecs.Path{}, elements))
	}
	for _, name := range names {
		paths = append(paths, pathsIn(at.Concat(codecs.MemberPath(name)), members[name])...)
	}
	return append(paths, self)
}

// valueAt follows the members of path. The last member with a name counts.
func valueAt(v codecs.Value, path codecs.Path) codecs.Value {
	for _, step := range path.Steps() {
		var found codecs.Value
		for name, part := range v.Parts() {
			if v.Kind == codecs.Object && name == step.Member {
				found = part
			}
		}
		v = found
	}
	return v
}

func compareCell(t testing.TB, path codecs.Path, got, want codecs.Value) (arrays int) {
	t.Helper()
	if got.Kind != codecs.Array || !packed.Is(got.Str) {
		if show(got) != show(want) || got.Detail() != want.Detail() {
			t.Fatalf("%q is %s with detail %x, want %s with %x", path, show(got), got.Detail(), show(want), want.Detail())
		}
		return 0
	}
	paths, _ := path.Elements()
	elements := want.Tree().Parts
	if packed.Len(got.Str) != len(elements) {
		t.Fatalf("%q has %d elements, want %s", path, packed.Len(got.Str), show(want))
	}
	var cells codecs.Columns
	cells.Reset(len(elements), len(paths))
	packed.Unpack(got.Str, cells.Cols, 0)
	for row, element := range elements {
		for k, p := range paths {
			arrays += compareCell(t, p, cells.Cols[k].Value(row), valueAt(element.Value, p))
		}
	}
	return arrays + 1
}

func checkPacked(t *testing.T, f Format) {
	decoder := func(paths []codecs.Path) codecs.Decoder { return f.Decoder(t, paths) }
	record, lines := records(t, f)[0], codecs.MemberPath("lines").WithElements(Paths(t, "price"))
	if n := ComparePacked(t, decoder, record); n != 3 {
		t.Errorf("%d arrays are packed, want the lines and the tags of both", n)
	}
	for _, other := range append(Paths(t, "lines", "lines[1].sku"), lines.WithElements(nil)) {
		if cells, _ := One(decoder([]codecs.Path{lines, other}), record); packed.Is(cells[0].Str) {
			t.Errorf("the lines are packed although %s is read too", other.ID())
		}
	}
	reused := decoder([]codecs.Path{lines})
	for size := range len(record) + 1 {
		_, want := One(decoder(nil), record[:size])
		if _, got := One(reused, record[:size]); got != want {
			t.Errorf("the first %d bytes are refused as %q, want %q", size, got, want)
		}
	}
}
