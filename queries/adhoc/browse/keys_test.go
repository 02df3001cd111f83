package browse

import (
	"math"
	"testing"

	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/log"
	"leat/queries/querytest"
)

func TestKeysWithSchemas(t *testing.T) {
	t.Parallel()
	const schema = `{"type":"record","name":"Key","fields":[{"name":"id","type":"long"}]}`
	registry, b := formatstest.New(), querytest.Bus(t, nil)
	key := querytest.Avro(t, registry.Put("in-key", "AVRO", schema), schema, `{"id":100}`)
	var block log.Block
	block.Add([]byte("text"), []byte(`{}`))
	block.Add([]byte(key), []byte(`{}`))
	if err := b.AppendBlock("in", 0, block); err != nil {
		t.Fatal(err)
	}
	m := &Browser{Topics: b, Formats: formats.New(registry)}
	for _, filter := range []string{"key().id == 100", "offset() == 1"} {
		found, err := m.Browse(t.Context(), Request{Topic: "in", Since: math.MinInt64, Filter: filter, Limit: 10})
		if r := found.Records; err != nil || len(r) != 1 || string(r[0].DecodedKey) != `{"id":100}` || string(r[0].KeyBytes) != key {
			t.Errorf("%s: %+v, %v", filter, found, err)
		}
	}
}
