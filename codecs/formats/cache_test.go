package formats

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"unique"

	"leat/codecs"
	"leat/codecs/avrocodec"
	"leat/codecs/registry"
	"leat/internal/memory"
	"leat/internal/testenv"
)

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // of pools
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// numbered joins n texts, each formatted with its number.
func numbered(n int, format, separator string) string {
	parts := make([]string, n)
	for i := range parts {
		parts[i] = fmt.Sprintf(format, i+1)
	}
	return strings.Join(parts, separator)
}

// TestCacheCountsSchemas compares what the cache has counted with the heap, so it is not parallel.
func TestCacheCountsSchemas(t *testing.T) {
	testenv.Slow(t)
	const proto3, schemas = `syntax = "proto3"; package shop; `, 4
	protoTypes := proto3 + numbered(100, "message T%d {"+numbered(20, "string field_%d = %[1]d;", "\n")+"}", "\n")
	avroRecord := `{"type":"record","name":"R","fields":[%s]}`
	avroTypes := fmt.Sprintf(avroRecord, numbered(2000, `{"name":"field_%d","type":["null","string"],"default":null}`, ","))
	for name, c := range map[string]struct {
		language       registry.Type
		text, imported string
	}{
		"Protobuf messages": {registry.Protobuf, protoTypes, ""},
		"Protobuf fields":   {registry.Protobuf, proto3 + "message M {" + numbered(2000, "bool f%d=%[1]d;", "") + "}", ""},
		"Protobuf enum": {
			registry.Protobuf, proto3 + "message M { E e = 1; } enum E { Z = 0; " + numbered(2000, "V%d=%[1]d;", "") + "}", "",
		},
		"Protobuf import": {registry.Protobuf, proto3 + `import "types"; message M { T1 t = 1; }`, protoTypes},
		"Avro fields":     {registry.Avro, fmt.Sprintf(avroRecord, numbered(2000, `{"name":"f%d","type":"int"}`, ",")), ""},
		"Avro unions":     {registry.Avro, avroTypes, ""},
		"Avro enum":       {registry.Avro, `{"type":"enum","name":"E","symbols":[` + numbered(2000, `"V%d"`, ",") + `]}`, ""},
		"Avro reference":  {registry.Avro, `{"type":"array","items":"R"}`, avroTypes},
	} {
		pool := memory.NewBudget(4 << 30).Pool(memory.Caches)
		cache, before := NewCache(pool), liveHeap()
		for id := 1; id <= schemas; id++ {
			source := &registry.Schema{ID: id, Type: c.language, Text: strings.Clone(c.text)}
			if c.imported != "" {
				source.Sources = []codecs.NamedSchema{{Name: "types", Text: unique.Make(c.imported).Value()}}
			}
			s := cache.parse(source)
			if _, _, err := s.decoder(nil, avrocodec.Evolution{}, []codecs.Path{{}}); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			if s.exact != nil {
				s.exact()
			}
		}
		heap := liveHeap() - before
		t.Logf("%s: counted %d, heap %d", name, pool.Used(), heap)
		if counted := pool.Used(); counted < heap*3/4 || counted > heap*4 {
			t.Errorf("%s: the cache has counted %d bytes, and takes %d", name, counted, heap)
		}
		if name == "Protobuf import" && heap > 45*int64(len(c.imported)) {
			t.Errorf("%d schemas with one import of %d bytes take %d", schemas, len(c.imported), heap)
		}
		runtime.KeepAlive(cache)
	}
}

func TestCacheFindsSchemasInUse(t *testing.T) {
	t.Parallel()
	pool := memory.NewBudget(8 << 10).Pool(memory.Caches) // too small for two schemas
	cache := NewCache(pool)
	source := func(id int, text string) *registry.Schema {
		return &registry.Schema{ID: id, Type: registry.Avro, Text: text}
	}
	first := cache.parse(source(1, `"int"`))
	one := pool.Used()
	cache.parse(source(2, `"int"`))
	if pool.Used() != one {
		t.Errorf("the cache has %d bytes, want %d", pool.Used(), one)
	}
	if cache.parse(source(1, `"int"`)) != first {
		t.Error("a schema that is in use was parsed again")
	}
	if cache.parse(source(1, `"long"`)) == first {
		t.Error("another schema with the same ID was not parsed")
	}
}
