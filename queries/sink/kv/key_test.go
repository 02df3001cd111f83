package kv

import (
	"encoding/json"
	"strings"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/internal/testenv"
	"leat/queries/output"
	"leat/queries/sink"
)

// TestKVKeysAreApart: rows share a key of several parts only if they share the parts.
func TestKVKeysAreApart(t *testing.T) {
	t.Parallel()
	r := testenv.Rand(t)
	part := func() string {
		var b strings.Builder
		for range r.IntN(4) {
			b.WriteByte("/%2F5a"[r.IntN(6)])
		}
		return b.String()
	}
	keys := newNamespaceKeys(new(keyedBy("x", "y", "z")))
	owners := map[string][3]string{}
	for range 20_000 {
		row := [3]string{part(), part(), part()}
		text, err := json.Marshal(map[string]string{"x": row[0], "y": row[1], "z": row[2]})
		if err != nil {
			t.Fatal(err)
		}
		keys.Decode([][]byte{text})
		made, err := keys.Key(0)
		if err != nil {
			t.Fatal(err)
		}
		key := string(made)
		if owner, taken := owners[key]; taken && owner != row {
			t.Fatalf("%q and %q share the key %q", owner, row, key)
		}
		owners[key] = row
	}
	if len(owners) < 5000 {
		t.Errorf("only %d keys", len(owners))
	}
}

// keyedBy is a sink with a key of some members.
func keyedBy(members ...string) sink.Sink {
	s := sink.Sink{Log: output.Results}
	for i, name := range members {
		s.Paths = append(s.Paths, codecs.NewPath(codecs.Step{Member: name}))
		s.Key = append(s.Key, sink.KeyPart{Expr: dataflow.Column(i), Text: name})
	}
	return s
}
