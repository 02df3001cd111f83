package metaschema

import (
	"errors"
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
