// Package avrotest makes random Avro schemas and records for tests. It writes and reads them with hamba/avro, and uses
// nothing of package avrocodec.
package avrotest

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/hamba/avro/v2"
)

// Sample is a random schema. Its first field is the long "id", and the others are "f0", "f1" and so on.
type Sample struct {
	rand  *rand.Rand
	out   *avro.Writer
	names int
	root  shape
}

// shape is a type with the function that writes a random value of it.
type shape struct {
	branch string // two branches of a union must differ in it
	text   string
	write  func()
}

// New returns a schema with so many fields besides "id".
func New(r *rand.Rand, fields int) *Sample {
	s := &Sample{rand: r, out: avro.NewWriter(nil, 0)}
	s.root = s.record(fields, 3, `{"name":"id","type":"long"}`)
	return s
}

// Schema returns the text of the schema.
func (s *Sample) Schema() string { return s.root.text }

// Record returns a random record without a frame.
func (s *Sample) Record(id int64) []byte {
	s.out.Reset(nil)
	s.out.WriteLong(id)
	s.root.write()
	return bytes.Clone(s.out.Buffer())
}

// Compare returns an error unless hamba/avro reads got, and it has the bytes of want.
func (s *Sample) Compare(got, want []byte) error {
	schema, err := avro.ParseWithCache(s.Schema(), "", &avro.SchemaCache{})
	if err != nil {
		return err
	}
	in := avro.NewReader(nil, 0).Reset(got)
	value := in.ReadNext(schema)
	if in.Error == nil && !bytes.Equal(got, want) {
		return fmt.Errorf("got\n%v\n%x, want\n%v\n%x", value, got, in.Reset(want).ReadNext(schema), want)
	}
	return in.Error
}

func pick[T any](r *rand.Rand, list ...T) T { return list[r.IntN(len(list))] }

func (s *Sample) named(kind, members string, write func()) shape {
	s.names++
	name := fmt.Sprint("T", s.names)
	return shape{name, fmt.Sprintf(`{"type":%q,"name":%q,%s}`, kind, name, members), write}
}

func (s *Sample) record(fields, depth int, texts ...string) shape {
	shapes := make([]shape, fields)
	for i := range shapes {
		shapes[i] = s.value(depth)
		texts = append(texts, fmt.Sprintf(`{"name":"f%d","type":%s}`, i, shapes[i].text))
	}
	return s.named("record", `"fields":[`+strings.Join(texts, ",")+`]`, func() {
		for _, f := range shapes {
			f.write()
		}
	})
}

func (s *Sample) value(depth int) shape {
	if s.rand.IntN(3) > 0 {
		return s.branch(depth)
	}
	var branches []shape
	var texts []string
	for range 2 + s.rand.IntN(3) {
		b := pick(s.rand, s.branch(depth), s.scalar(), shape{"null", `"null"`, func() {}})
		if !slices.ContainsFunc(branches, func(other shape) bool { return other.branch == b.branch }) {
			branches = append(branches, b)
			texts = append(texts, b.text)
		}
	}
	return shape{text: "[" + strings.Join(texts, ",") + "]", write: func() {
		i := s.rand.IntN(len(branches))
		s.out.WriteLong(int64(i))
		branches[i].write()
	}}
}

func (s *Sample) branch(depth int) shape {
	if depth == 0 || s.rand.IntN(2) == 0 {
		return s.scalar()
	}
	if s.rand.IntN(3) == 0 {
		return s.record(1+s.rand.IntN(2), depth-1)
	}
	kind, item := pick(s.rand, [2]string{"array", "items"}, [2]string{"map", "values"}), s.value(depth-1)
	return shape{kind[0], fmt.Sprintf(`{"type":%q,%q:%s}`, kind[0], kind[1], item.text), func() {
		keys := []string{"f0", "null", "map", "a \"b\""} // some look like a field or a branch
		order := s.rand.Perm(len(keys))[:s.rand.IntN(4)]
		if len(order) > 0 {
			s.out.WriteLong(int64(len(order)))
		}
		for _, k := range order {
			if kind[0] == "map" {
				s.out.WriteString(keys[k])
			}
			item.write()
		}
		s.out.WriteLong(0)
	}}
}

func (s *Sample) scalar() shape {
	r, w := s.rand, s.out
	plain := func(kind string, write func()) shape { return shape{kind, `"` + kind + `"`, write} }
	logical := func(kind, name string, write func()) shape {
		return shape{kind, fmt.Sprintf(`{"type":%q,"logicalType":%q}`, kind, name), write}
	}
	const year1, year10000 = -62135596800, 253402300800 // in seconds
	local := pick(r, "", "local-")
	return pick(r,
		plain("boolean", func() { w.WriteBool(r.IntN(2) == 0) }),
		plain("int", s.between(math.MinInt32, math.MaxInt32)),
		plain("long", s.between(math.MinInt64, math.MaxInt64)),
		plain("float", func() { w.WriteFloat(float32(s.float())) }),
		plain("double", func() { w.WriteDouble(s.float()) }),
		plain("string", func() { w.WriteString(pick(r, "", "A", "AAAA", "NaN", "12", "é\n\t\r\r\"\\[")) }),
		plain("bytes", func() { w.WriteBytes(s.bytes(r.IntN(5))) }),
		logical("int", "date", s.between(year1/86400, year10000/86400-1)),
		logical("int", "time-millis", s.between(0, 86400e3-1)),
		logical("long", "time-micros", s.between(0, 86400e6-1)),
		logical("long", local+"timestamp-millis", s.between(year1*1e3, year10000*1e3-1)),
		logical("long", local+"timestamp-micros", s.between(year1*1e6, year10000*1e6-1)),
		logical("long", local+"timestamp-nanos", s.between(math.MinInt64, math.MaxInt64)),
		logical("string", "uuid", func() { w.WriteString(fmt.Sprintf("%x-0000-4000-8000-%x", s.bytes(4), s.bytes(6))) }),
		shape{"bytes", `{"type":"bytes","logicalType":"decimal","precision":38,"scale":` + pick(r, "0}", "2}", "30}"),
			func() { w.WriteBytes(append([]byte{byte(1 + r.IntN(254))}, s.bytes(r.IntN(15))...)) }},
		s.named("enum", `"symbols":["A","AAAA","NaN"]`, s.between(0, 2)),
		s.named("fixed", `"size":3`, s.fixed(3)),
		s.named("fixed", `"size":12,"logicalType":"duration"`, s.fixed(12)),
		s.named("fixed", `"size":16,"logicalType":"uuid"`, s.fixed(16)),
		s.named("fixed", `"size":9,"logicalType":"decimal","precision":20,"scale":4`, s.fixed(8, pick[byte](r, 0, 0xFF))),
	)
}

func (s *Sample) between(low, high int64) func() {
	return func() {
		s.out.WriteLong(pick(s.rand, low, high, 1, max(low, -1), low+int64(s.rand.Uint64N(uint64(high-low)))))
	}
}

func (s *Sample) fixed(random int, first ...byte) func() {
	return func() { _, _ = s.out.Write(slices.Concat(first, s.bytes(random))) } // it writes to memory
}

func (s *Sample) float() float64 {
	return pick(s.rand, math.NaN(), math.Float64frombits(0xFFF8<<48), math.Inf(1), math.Inf(-1), math.Copysign(0, -1), 0,
		3, 0.1, 1e20, math.Float64frombits(s.rand.Uint64()))
}

func (s *Sample) bytes(n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(s.rand.Uint32())
	}
	return b
}
