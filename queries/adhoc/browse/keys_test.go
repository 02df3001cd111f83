package browse

import (
	"encoding/json"
	"math"
	"strings"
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

func TestBrowseShowsBinaryValuesAndHeaders(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, nil)
	var block log.Block
	block.AddWithHeaders(log.Headers{}.Append([]byte("h"), []byte{0xfe}), nil, []byte{0xff})
	if err := b.AppendBlock("in", 0, block); err != nil {
		t.Fatal(err)
	}
	found, err := (&Browser{Topics: b}).Browse(t.Context(), Request{Topic: "in", Since: math.MinInt64, Limit: 1})
	text, _ := json.Marshal(found.Records)
	if err != nil || !strings.Contains(string(text), `"value_b64":"/w==","headers_b64":[["aA==","/g=="]]`) {
		t.Errorf("%s, %v", text, err)
	}
}
