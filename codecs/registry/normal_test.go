package registry

import (
	"os"
	"strings"
	"testing"

	"leat/codecs/protocodec"
	"leat/internal/fault"
	"leat/log/bus"
)

// TestAvroSpellings: a schema has one id however its names are written, and wherever its
// types are defined.
func TestAvroSpellings(t *testing.T) {
	t.Parallel()
	d := newDesk(t, Limits{})
	d.formats = formats()
	const place = `{"type":"record","name":"Place","fields":[{"name":"no","type":"int"}]}`
	d.register("place", strings.Replace(place, `"Place"`, `"shop.Place"`, 1), 1, 1)
	reference := Reference{"shop.Place", "place", 1}
	const sale = `{"type":"record","name":"Sale","namespace":"shop","aliases":["Old","x.Older"],"fields":[{"name":"at","type":` + place + `},{"name":"from","type":"Place"}]}`
	d.register("sale", sale, 2, 1)
	for _, text := range []string{
		`{"name":"shop.Sale","type":"record","aliases":["x.Older","shop.Old"],"fields":[{"type":{"type":` + place + `},"name":"at"},{"type":"shop.Place","name":"from","order":"ascending"}]}`,
		strings.Replace(sale, `"Sale"`, `"shop.Sale"`, 1), strings.Replace(sale, `"name":"Sale","namespace":"shop"`, `"namespace":"other","name":"shop.Sale"`, 1),
		strings.Replace(sale, `"name":"Place",`, `"name":"Place","namespace":"shop","aliases":[],`, 1),
	} {
		d.register("sale", text, 2, 1)
	}
	d.register("sale", strings.Replace(sale, place, `"Place"`, 1), 2, 1, reference)
	d.register("other", strings.Replace(sale, place, `"shop.Place"`, 1), 2, 1, reference)
	d.register("strange", `{"type":"record","name":"com.x.Outer$Inner","fields":[{"name":"a$b","type":"int","default":7}]}`, 3, 1)
	d.register("strange", `{"type":"record","name":"Outer$Inner","namespace":"com.x","fields":[{"name":"a$b","type":"int","default":7}]}`, 3, 1)
	for i, other := range []string{
		strings.Replace(sale, `"namespace":"shop"`, `"namespace":"other"`, 1), strings.Replace(sale, `"name":"Place"`, `"name":"x.Place"`, 1),
	} {
		other = strings.Replace(other, `"from","type":"Place"`, `"from","type":["null","int"]`, 1)
		d.register([]string{"a", "b"}[i], other, 4+i, 1)
	}
	// Who may not read what a schema refers to has one of their own.
	d.register("refers", strings.Replace(sale, place, `"shop.Place"`, 1)+" ", 2, 1, reference)
	const refers = `{"type":"record","name":"R","fields":[{"name":"at","type":"shop.Place"}]}`
	d.register("refers too", refers, 6, 1, reference)
	whole := Draft{Text: strings.Replace(refers, `"shop.Place"`, strings.Replace(place, "Place", "shop.Place", 1), 1), Reads: func(string) bool { return false }}
	if v, err := d.Register(d.Context(), "foreign", whole); err != nil || v.Schema.ID != 7 {
		t.Errorf("%+v, %v", v.Schema, err)
	}
	// A type without a namespace, in one that has one.
	const bare = `{"type":"record","name":"Till","fields":[{"name":"größe","type":"int"}]}`
	const till = `{"type":"record","name":"Day","namespace":"shop","fields":[{"name":"a","type":"Till"},{"name":"b","type":"Till"}]}`
	d.register("till", bare, 8, 1)
	d.register("day", till, 9, 1, Reference{"Till", "till", 1})
	d.register("day", strings.Replace(till, `"Till"`, strings.Replace(bare, `"Till"`, `"Till","namespace":""`, 1), 1), 9, 1)
	d.sound()
}

// TestProtobufSpellings: a Protobuf schema has one id, also as a descriptor.
func TestProtobufSpellings(t *testing.T) {
	t.Parallel()
	d := newDesk(t, Limits{})
	d.formats = formats()
	const user = `syntax = "proto3"; package p; import "google/type/date.proto"; message User { string name = 1; google.type.Date born = 2; }`
	compiled, err := protocodec.ParseSchema(t.Context(), user, nil)
	if err != nil {
		t.Fatal(err)
	}
	serialized, err := compiled.Serialized()
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{
		serialized, user, `syntax = "proto3"; import "google/type/date.proto"; package p; message User { .google.type.Date born = 2; /* full */ string name = 1; }`,
	} {
		v, err := d.Register(t.Context(), "user", Draft{Type: Protobuf, Text: text})
		if err != nil || v.Schema.ID != 1 || v.Number != 1 || !strings.Contains(v.Schema.Text, "message User {") {
			t.Errorf("%s: %+v, %v", text, v.Schema, err)
			continue
		}
		if got, err := d.Text(v.Schema, "serialized"); err != nil || got != serialized {
			t.Errorf("%s, %v; want %s", got, err, serialized)
		}
		if got, err := d.Text(v.Schema, "resolved"); err != nil || got != v.Schema.Text {
			t.Errorf("%s, %v", got, err)
		}
	}
	_, err = d.Register(t.Context(), "user", Draft{Type: Protobuf, Text: "AAAA"})
	d.refused(err, fault.Unprocessable, CodeInvalidSchema)
	d.sound()
}

// TestDeleteWhatRefersToItself: the index keeps nothing of a subject whose versions refer to
// each other, also where none has been read.
func TestDeleteWhatRefersToItself(t *testing.T) {
	t.Parallel()
	d := newDesk(t, Limits{})
	d.register("s", "one", 1, 1)
	d.register("s", "one two?", 2, 2, Reference{"one", "s", 1})
	if _, err := d.DeleteSubject(t.Context(), "s", false); err != nil {
		t.Fatal(err)
	}
	d.Registry = over(d.docs, Limits{})
	if _, err := d.DeleteSubject(t.Context(), "s", true); err != nil {
		t.Fatal(err)
	}
	d.sound()
}

// TestDocumentsOfVersion1: schemas that were registered without the index of normal forms
// keep their ids, and are found however they are spelt.
func TestDocumentsOfVersion1(t *testing.T) {
	t.Parallel()
	golden, err := os.ReadFile("testdata/documents-1.golden")
	if err != nil {
		t.Fatal(err)
	}
	d := newDesk(t, Limits{})
	d.formats = formats()
	lines := strings.Split(strings.ReplaceAll(strings.TrimSpace(string(golden)), `\0`, "\x00"), "\n")
	for i := 0; i < len(lines); i += 2 {
		d.docs.version++
		d.docs.docs[lines[i]] = bus.Doc{Key: lines[i], Value: []byte(strings.TrimSpace(lines[i+1])), Version: d.docs.version}
	}
	const person = `{"type":"record","name":"Person","fields":[{"name":"home","type":{"type":"record","name":"Address","fields":[{"type":"string","name":"city"}]}}]}`
	if v, err := d.Lookup(t.Context(), "person-value", Draft{Text: person}, false); err != nil || v.Schema.ID != 2 {
		t.Errorf("%+v, %v", v.Schema, err)
	}
	d.register("person-value", `{"type":"record","name":"Person","fields":[{"name":"home","type":"Address"}]}`, 2, 1, Reference{"Address", "address", 1})
	d.register("new", `{"type":"record","name":"Address","namespace":"","fields":[{"name":"city","type":"string"}]}`, 1, 1)
	d.sound()
}
