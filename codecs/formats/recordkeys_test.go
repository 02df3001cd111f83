package formats_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"leat/codecs"
	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/codecs/recordkey"
	"leat/codecs/registry"
	"leat/internal/fault"
	"leat/internal/testenv"
)

func keySchema(name, idType string) string {
	return fmt.Sprintf(`{"type":"record","name":%q,"fields":[{"name":"id","type":%s}]}`, name, idType)
}

func framedKey(id int, payload string) string {
	return string(codecs.AppendConfluent(nil, uint32(id))) + payload
}

func zigzagText(n int64) string { return string(binary.AppendVarint(nil, n)) }

// keyFormat returns the format of the keys of the topic "t", for a stored query or a single statement.
func keyFormat(t *testing.T, r *formatstest.Registry, stored bool) recordkey.Format {
	t.Helper()
	f, err := formats.New(r).Source(t.Context(), codecs.FormatSpec{Topic: "t", Name: codecs.FormatJSON})
	if err != nil {
		t.Fatal(err)
	}
	keys := f.(recordkey.Format)
	pinned, err := keys.KeySubjects(t.Context(), true)
	if err != nil {
		t.Fatal(err)
	}
	if stored {
		keys = keys.WithKeySubjects(pinned)
	}
	return keys
}

// keyNamer returns a function that gives the name of a key.
func keyNamer(t *testing.T, keys recordkey.Format) func(key string) string {
	reader := recordkey.NewReader(keys)
	return func(key string) string {
		if err := reader.Prepare(t.Context(), [][]byte{[]byte(key)}); err != nil {
			t.Fatal(err)
		}
		return string(reader.Read([]byte(key)).AppendName(nil))
	}
}

// keyProducers registers schemas, and returns generators of keys. Each is one producer, whose keys differ in meaning if
// they differ in bytes. They draw from few values, so that near misses are frequent.
func keyProducers(r *formatstest.Registry, random *rand.Rand) map[string]func() string {
	pick := func(texts ...string) string { return texts[random.IntN(len(texts))] }
	some := func(alphabet string, n int) string {
		b := make([]byte, n)
		for i := range b {
			b[i] = alphabet[random.IntN(len(alphabet))]
		}
		return string(b)
	}
	const twins = `syntax = "proto3"; message A { int64 id = 1; } message B { int64 id = 1; }`
	others := 0
	for _, subject := range []string{"t-value", "u-value", "u-key", "v-key"} {
		r.Put(subject, "PROTOBUF", twins)
		r.Put(subject, "AVRO", `"string"`)
		r.Put(subject, "AVRO", keySchema("Key", `"int"`))
		r.Put(subject, "AVRO", keySchema("Key", `"long"`))
		others = r.Put(subject, "JSON", `{}`)
	}
	named := r.Put("A", "AVRO", keySchema("A", `"long"`))
	r.Put("B", "AVRO", keySchema("B", `"long"`))
	own := func(language, schema string, payload func() string) func() string {
		id := r.Put("t-key", language, schema)
		return func() string { return framedKey(id, payload()) }
	}
	small := func() string { return zigzagText(random.Int64N(3000)) }
	digits := func() string { return "1700000000.1234567" + some("123456789", 2) }
	const wire = "\x00\x01\x02\x04\x08\x10\x80"
	return map[string]func() string{
		"ints":  func() string { return pick(`"`, "[", "{", " ") + some("\"[]{} \t1", 3) },
		"longs": func() string { return framedKey(random.IntN(others+4), some(wire, 3)) },
		"UUIDs": func() string {
			return framedKey(random.IntN(others+4), "\x00\x12\x06abcdef"+some(wire, 2))
		},
		"long numbers":     func() string { return `{"at":` + digits() + `}` },
		"tiny numbers":     func() string { return fmt.Sprintf(`[%de-%d]`, 1+random.IntN(9), 320+random.IntN(2000)) },
		"repeated members": func() string { return `{"a":{"b":` + some("12", 1) + `,"b":` + some("12", 1) + `}}` },
		"Struct": func() string {
			return "Struct{v=" + pick(digits(), some("10.e-", 4), some("a\xfe\xff", 2), some("12", 1)+",v=1") + "}"
		},
		"record names": func() string { return framedKey(named+random.IntN(2), small()) },
		"microseconds": own("AVRO", keySchema("Key", `{"type":"long","logicalType":"timestamp-micros"}`), small),
		"floats": own("AVRO", keySchema("Key", `"double"`), func() string {
			f := []float64{math.NaN(), math.Inf(1), math.Inf(-1), 1}[random.IntN(4)]
			return string(binary.LittleEndian.AppendUint64(nil, math.Float64bits(f)))
		}),
		"unions": own("AVRO", `["int","string",`+keySchema("A", `"int"`)+`,`+keySchema("B", `"int"`)+`]`, func() string {
			return pick("\x00\x02", "\x02\x021", "\x04\x02", "\x06\x02")
		}),
		"messages":       own("PROTOBUF", twins, func() string { return pick("\x00", "\x02\x02") + "\x08" + small() }),
		"unknown fields": own("PROTOBUF", twins, func() string { return "\x00\x08\x01\x10" + small() }),
		"nanoseconds": own("PROTOBUF", `syntax = "proto3"; import "google/protobuf/timestamp.proto";
			message K { google.protobuf.Timestamp at = 1; }`, func() string { return "\x00\x0a\x02\x10" + some("123", 1) }),
		"JSON Schema": own("JSON", `{}`, func() string { return `{"at": ` + digits() + `}` }),
	}
}

func TestDifferentKeysHaveDifferentNames(t *testing.T) {
	r, seed := formatstest.New(), testenv.Seed(t)
	source := rand.NewPCG(seed, 0)
	for producer, next := range keyProducers(r, rand.New(source)) {
		collision := func(stored bool) string {
			source.Seed(seed, 0)
			nameOf, keys := keyNamer(t, keyFormat(t, r, stored)), map[string]string{}
			for range testenv.Count(2000, 20_000) {
				key := next()
				name := nameOf(key)
				if other, taken := keys[name]; taken && other != key {
					return fmt.Sprintf("%q and %q are both %q", key, other, name)
				}
				keys[name] = key
			}
			return ""
		}
		if found := collision(false) + collision(true); found != "" {
			t.Errorf("%s: %s", producer, found)
		}
	}
}

func TestSpellingsOfAKeyShareItsName(t *testing.T) {
	r, random := formatstest.New(), testenv.Rand(t)
	v1, v2 := r.Put("u-value", "AVRO", keySchema("Key", `"int"`)), r.Put("t-key", "AVRO", keySchema("Renamed", `"long"`))
	r.Share("t-key", v1)
	optional := r.Put("t-key", "AVRO", keySchema("Key", `["null","long"]`))
	proto := r.Put("t-key", "PROTOBUF", `syntax = "proto3"; message V { string s = 1; } message K { sint64 id = 1; }`)
	json := r.Put("t-key", "JSON", `{}`)
	named1, named2 := r.Put("N", "AVRO", keySchema("N", `"int"`)), r.Put("N", "AVRO", keySchema("N", `"long"`))
	micros := keySchema("Key", `{"type":"long","logicalType":"timestamp-micros"}`)
	micros1, micros2 := r.Put("t-key", "AVRO", micros), r.Put("t-key", "AVRO", micros+" ")
	nameOf := keyNamer(t, keyFormat(t, r, false))
	for range 500 {
		id := 1 + random.Int64N(1<<random.IntN(31))
		n, text := zigzagText(id), fmt.Sprintf(`{"id": %d}`, id)
		timed := fmt.Sprintf(`{"id":%d}`, id/1000)
		if id%1000 != 0 {
			timed += "\xff" + n
		}
		// The names are stored, so they must not change.
		for want, keys := range map[string][]string{
			fmt.Sprintf(`{"id":%d}`, id): {
				text, fmt.Sprintf(`{"id":%d.0}`, id), fmt.Sprintf("Struct{id=%d}", id), `{"schema":{},"payload":` + text + `}`,
				framedKey(v1, n), framedKey(v2, n), framedKey(optional, "\x02"+n), framedKey(proto, "\x02\x02\x08"+n),
				framedKey(json, text),
			},
			fmt.Sprintf("{\"id\":%d}\xffN", id): {framedKey(named1, n), framedKey(named2, n)},
			timed:                               {framedKey(micros1, n), framedKey(micros2, n)},
		} {
			for _, key := range keys {
				if got := nameOf(key); got != want {
					t.Fatalf("%q has the name %q, want %q", key, got, want)
				}
			}
		}
	}
}

func TestKeysForConsumers(t *testing.T) {
	r := formatstest.New()
	const message = `syntax = "proto3"; message K { int64 id = 1; }`
	value, other, own := r.Put("t-value", "PROTOBUF", message), r.Put("u-key", "PROTOBUF", message), r.Put("t-key", "PROTOBUF", message)
	reader, err := formats.New(r).RowReader(t.Context(), "t", nil)
	if err != nil {
		t.Fatal(err)
	}
	for key, want := range map[string]string{
		framedKey(value, "\x00\x08\x01"): " false",
		framedKey(other, "\x00\x10\x01"): " false",
		framedKey(other, "\x00\x08\x01"): `{"id":1} false`,
		framedKey(own, "\x00\x10\x01"):   `{"id":0} false`,
		framedKey(own, "\x00\x08\x01"):   `{"id":1} true`,
	} {
		if err := reader.Prepare(t.Context(), [][]byte{[]byte(key)}, nil); err != nil {
			t.Fatal(err)
		}
		if text, complete := reader.Key([]byte(key)); fmt.Sprintf("%s %t", text, complete) != want {
			t.Errorf("%q is %s %t, want %s", key, text, complete, want)
		}
	}
}

func TestNamesOfKeysOutliveChangesOfSubjects(t *testing.T) {
	subjects := []string{"u-value", "u-key", "Key", "t-key"}
	for _, first := range subjects {
		for _, later := range subjects {
			r := formatstest.New()
			r.Put(first, "AVRO", keySchema("Key", `"int"`))
			format := keyFormat(t, r, true)
			r.Put(first, "AVRO", keySchema("Key", `"long"`))
			names := func() []string {
				nameOf, long := keyNamer(t, format), zigzagText(10_000)
				return []string{
					nameOf(framedKey(1, "\x02")), nameOf(framedKey(2, "\x02")),
					nameOf(framedKey(1, long)), nameOf(framedKey(2, long)), nameOf(framedKey(3, long)),
				}
			}
			before := names()
			r.Share(later, 1)
			r.Share(later, 2)
			r.Share(later, r.Put("Unrelated", "AVRO", keySchema("Unrelated", `"long"`)))
			if after := names(); fmt.Sprint(after) != fmt.Sprint(before) {
				t.Errorf("%s, then %s: %q became %q", first, later, before, after)
			}
			trusted := first == "Key" || first == "t-key"
			if before[0] != before[1] || first != "Key" && before[0] != `{"id":1}` || (before[2] == before[3]) != trusted {
				t.Errorf("%s: the names are %q", first, before)
			}
		}
	}
}

func TestKeysOfAMirroredTopicEvolve(t *testing.T) {
	r := formatstest.New()
	r.Share("t-key", r.Put("u-key", "AVRO", keySchema("Key", `"int"`)))
	nameOf := keyNamer(t, keyFormat(t, r, true))
	for id := range r.Put("u-key", "AVRO", keySchema("Key", `"long"`)) {
		if got := nameOf(framedKey(id+1, zigzagText(10_000))); got != `{"id":10000}` {
			t.Errorf("version %d gives %q", id+1, got)
		}
	}
}

// pickyRegistry has deleted the first version of each subject, and refuses the schema "string".
type pickyRegistry struct{ *formatstest.Registry }

func (r pickyRegistry) Every(subject string) ([]registry.Version, error) {
	versions, err := r.Registry.Every(subject)
	if len(versions) > 0 {
		versions[0].Deleted = true
	}
	return versions, err
}

func (r pickyRegistry) Register(ctx context.Context, subject string, d registry.Draft) (registry.Version, error) {
	if d.Text == `"string"` {
		return registry.Version{}, fault.New(fault.Conflict, "incompatible_schema", "no")
	}
	return r.Registry.Register(ctx, subject, d)
}

func TestCopyKeySchemas(t *testing.T) {
	r := formatstest.New()
	for _, text := range []string{`"int"`, `"string"`, `"long"`} {
		r.Put("a-key", "AVRO", text)
	}
	refusals, err := formats.New(pickyRegistry{r}).CopyKeySchemas(t.Context(), "a", "b")
	if copied, _ := r.Every("b-key"); err != nil || len(refusals) != 1 || len(copied) != 1 || copied[0].Schema.Text != `"long"` {
		t.Errorf("copied %v, refused %v, %v", copied, refusals, err)
	}
}

func TestPinnedKeysAndPresentSubjects(t *testing.T) {
	r := formatstest.New()
	format, long := keyFormat(t, r, true), zigzagText(10_000)
	keys := [][]byte{
		[]byte(framedKey(r.Put("u-value", "AVRO", keySchema("Key", `"int"`)), long)),
		[]byte(framedKey(r.Put("u-value", "AVRO", keySchema("Key", `"long"`)), long)),
	}
	for _, areKeys := range []bool{false, true} {
		if areKeys {
			r.Share("t-key", 1)
			r.Share("t-key", 2)
		}
		reader := recordkey.NewReader(format)
		values, err := reader.Values(t.Context(), keys)
		if err != nil || (values[0].Kind == codecs.Object) != areKeys || reader.Outdated() != areKeys {
			t.Errorf("registered for keys: %t; got %v, %v, outdated %t", areKeys, values, err, reader.Outdated())
		}
	}
}
