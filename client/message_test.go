package client

import (
	"encoding/json"
	"testing"
)

func TestDecodedTombstoneIsEmpty(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{`{"key":"k","value":null,"deleted":true}`: "", `{"value":null}`: "null"} {
		var m message
		if err := json.Unmarshal([]byte(text), &m); err != nil || string(m.record().Value) != want {
			t.Errorf("%s: got %q, %v", text, m.record().Value, err)
		}
	}
}
