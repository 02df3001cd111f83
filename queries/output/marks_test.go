package output

import (
	"testing"

	"leat/codecs"
	"leat/operators"
)

// A table warns about records that end with the field "withdrawn", so the marks come before it.
func TestMarked(t *testing.T) {
	t.Parallel()
	group := codecs.AppendKey(codecs.AppendKey(nil, codecs.NullValue()), codecs.IntValue(7))
	upsert, withdrawal := append([]byte{0}, group...), append([]byte{0, operators.WithdrawnKey}, group...)
	for _, c := range []struct {
		key       []byte
		row, want string
	}{
		{upsert, `{"withdrawn":1,"_op":2}`, `{"withdrawn":1,"__op":2,"_op":"upsert","_offset":3,"_key":"[7]"}`},
		{upsert, `5`, `{"value":5,"_op":"upsert","_offset":3,"_key":"[7]"}`},
		{withdrawal, `{"id":7,"withdrawn":true}`, `{"id":7,"_op":"delete","_offset":3,"_key":"[7]","withdrawn":true}`},
	} {
		if got := string(Marked(c.key, []byte(c.row), 3)); got != c.want {
			t.Errorf("%s gives %s, want %s", c.row, got, c.want)
		}
	}
}
