package avrocodec

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"leat/codecs"
)

var decorated = regexp.MustCompile(`"long"|"bytes"|"name":"[a-f]"|"type":"(record|enum|fixed)"|"BB"`)

// unusualSchema returns a random schema with logical types, defaults, aliases and names that not all libraries accept.
func unusualSchema(r *rand.Rand) string {
	pick := func(texts ...string) string { return texts[r.IntN(len(texts))] }
	text := decorated.ReplaceAllStringFunc(randomSchema(r), func(s string) string {
		switch s {
		case `"long"`:
			return pick(s, `{"type":{"type":"long"}}`, `{"type":"long","logicalType":"local-timestamp-nanos"}`,
				`{"type":"long","logicalType":"time-micros"}`, `{"type":"long","logicalType":"other"}`)
		case `"bytes"`:
			return pick(s, `{"type":"bytes","logicalType":"decimal","precision":9`+pick("}", `,"scale":2}`))
		case `"BB"`:
			return pick(s, `"É"`, `"__0000000"`)
		case `"type":"record"`:
			return pick(s, `"type":"error"`, s+`,"aliases":["Old","x.Ö"],"doc":1`)
		case `"type":"enum"`:
			return s + pick("", `,"default":"A"`) + pick("", `,"aliases":["Old"]`)
		case `"type":"fixed"`:
			return s + pick("", `,"logicalType":"decimal","precision":2`) + pick("", `,"aliases":["Old"]`)
		}
		return s[:len(s)-1] + pick(`"`, `"`, `"`, `$ß"`) + pick("", `,"aliases":["a <b>",""]`, `,"order":"odd"`) +
			pick("", `,"default":`+pick("null", "9007199254740993", "1.50", `"\u00ff<"`, `"__0000001"`, "[]", "true"))
	})
	return pick("{", `{"namespace":"shop.v1",`, `{"namespace":"__Outer$Größe",`) + text[1:]
}

// TestPinnedAnswers has a checksum of what release 0.6 answers for 500 schemas: the canonical form, the fingerprint,
// and the schemas that are generated with and without a previous one. The seed is a part of the checksum.
func TestPinnedAnswers(t *testing.T) {
	t.Parallel()
	r, sum := rand.New(rand.NewPCG(1, 2)), sha256.New()
	var before *Schema
	for range 500 {
		s := parse(t, unusualSchema(r))
		fmt.Fprintln(sum, s.Canonical(), s.Fingerprint())
		for _, previous := range []*Schema{nil, before, s} {
			text, err := SchemaOf("out", s.Type(), previous)
			fmt.Fprintln(sum, text, err != nil)
		}
		before = s
	}
	if got := fmt.Sprintf("%x", sum.Sum(nil)[:12]); got != "5d8ad164c8c88cafc7c506c5" {
		t.Errorf("the checksum is %s", got)
	}
}

// TestCanonicalFormOfUnusualSchemas has schemas that hamba/avro's parser refuses, or for which it has another form.
func TestCanonicalFormOfUnusualSchemas(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`{"type":"long","logicalType":"timestamp-millis"}`: `"long"`,
		`{"type":{"type":"int"}}`:                          `"int"`,
		`[]`:                                               `[]`,
		`{"type":"enum","name":"A$B","symbols":["É","__0000000"]}`:                                                         `{"name":"A$B","type":"enum","symbols":["É","__0000000"]}`,
		`{"type":"record","name":"R","fields":[{"name":"a","type":"string","default":null}]}`:                              `{"name":"R","type":"record","fields":[{"name":"a","type":"string"}]}`,
		`{"type":"error","name":"n.R","fields":[{"name":"a","type":{"type":"fixed","name":"F","namespace":"","size":0}}]}`: `{"name":"n.R","type":"error","fields":[{"name":"a","type":{"name":"F","type":"fixed","size":0}}]}`,
	} {
		if got := parse(t, text).Canonical(); got != want {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
}

// TestCanonicalFormIsLinear measures allocated bytes, so it is not parallel.
func TestCanonicalFormIsLinear(t *testing.T) {
	const count = 5000
	fields, chain := make([]string, count), []string{`{"type":"fixed","name":"R0","size":1}`}
	for i := range count {
		fields[i] = fmt.Sprintf(`{"name":"f%d","type":"int"}`, i)
		chain = append(chain, fmt.Sprintf(`{"type":"record","name":"R%d","fields":[{"name":"a","type":"R%d"}]}`, i+1, i))
	}
	references := []codecs.NamedSchema{{Name: "chain", Text: "[" + strings.Join(chain, ",") + "]"}}
	for name, text := range map[string]string{
		"wide": `{"type":"record","name":"W","fields":[` + strings.Join(fields, ",") + `]}`,
		"deep": fmt.Sprintf(`"R%d"`, count),
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := ParseSchema(text, references)
		runtime.ReadMemStats(&after)
		if used := after.TotalAlloc - before.TotalAlloc; err != nil || used > 50<<20 {
			t.Errorf("%s: %d bytes allocated, %v", name, used, err)
		}
	}
}
