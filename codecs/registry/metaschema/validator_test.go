package metaschema

import (
	"errors"
	"runtime"
	"strings"
	"testing"

	"leat/codecs"
)

func TestValidatorRefusesLongNumbers(t *testing.T) {
	t.Parallel()
	v, err := Compile(`{"properties":{"n":{"items":{"minimum":0}}}}`, nil)
	if err != nil {
		t.Fatal(err)
	}
	longest := "0." + strings.Repeat("7", maxNumberBytes-2)
	for number, fits := range map[string]bool{longest: true, longest + "7": false, "1e-999": true, "1e-1000": false} {
		err := v.Validate([]byte(`{"n":[` + number + `]}`))
		if _, isMisfit := errors.AsType[*codecs.MemberError](err); isMisfit == fits || fits && err != nil {
			t.Errorf("%.10s with %d bytes: got %v", number, len(number), err)
		}
	}
}

// TestValidatorBoundsItsErrors is not parallel, because it measures the allocations of the process.
func TestValidatorBoundsItsErrors(t *testing.T) {
	const depth, elements = 400, 20_000
	nested := func(element string) []byte {
		return []byte(strings.Repeat("[", depth) + strings.Repeat(element+",", elements) + "[]" + strings.Repeat("]", depth))
	}
	for _, schema := range []string{
		`{"type":"array","items":{"$ref":"#"}}`,
		`{"$schema":"http://json-schema.org/draft-04/schema#","id":"http://example.com/tree","type":"array","items":{"$ref":"#"}}`,
		`{"$dynamicAnchor":"tree","type":"array","items":{"$dynamicRef":"#tree"}}`,
	} {
		v, err := Compile(schema, nil)
		if err != nil {
			t.Fatal(err)
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		err = v.Validate(nested("1"))
		runtime.ReadMemStats(&after)
		if _, isMisfit := errors.AsType[*codecs.MemberError](err); !isMisfit {
			t.Errorf("%s: got %v for numbers", schema, err)
		}
		if bytes := after.TotalAlloc - before.TotalAlloc; bytes > elements*depth*4 { // a step of a path takes 16
			t.Errorf("%s: the refusal has allocated %d bytes", schema, bytes)
		}
		if err := v.Validate(nested("[]")); err != nil {
			t.Errorf("%s: got %v for arrays", schema, err)
		}
	}
}
