package queries

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fetchtest"
)

// TestFilterFirstChangesNothing compares queries whose filter runs in the decoder with variants that also test the
// offset, which prevents that optimization.
func TestFilterFirstChangesNothing(t *testing.T) {
	t.Parallel()
	const schema = `{"type":"record","name":"R","fields":[{"name":"n","type":%s},
		{"name":"tags","type":{"type":"array","items":"string"}}]}`
	numbers, texts := fmt.Sprintf(schema, `["null","long"]`), fmt.Sprintf(schema, `"string"`)
	synctest.Test(t, func(t *testing.T) {
		registry := formatstest.New()
		old, current := registry.Put("in-value", "AVRO", texts), registry.Put("in-value", "AVRO", numbers)
		var records []string
		for n := range 40 {
			records = append(records, querytest.Avro(t, current, numbers, fmt.Sprintf(`{"n":%d,"tags":["t%d"]}`, n, n)))
		}
		records = append(records, records[0][:len(records[0])-1], querytest.Avro(t, current, numbers, `{"n":null,"tags":[]}`),
			querytest.Avro(t, old, texts, `{"n":"the filter fails","tags":["x"]}`), records[39])
		m := startManager(t, querytest.Bus(t, records), "one", func(c *manage.ManagerConfig) { c.Formats = formats.New(registry) })
		defer m.stop()

		var outputs [2][]string
		for i, filter := range []string{"n > 37", "n > 37 and offset() >= 0"} {
			m.create(`{"name":"q","source":{"topic":"in"},"filter":"` + filter + `"}`)
			m.wantResults(`{"n":38,"tags":["t38"]}`, `{"n":39,"tags":["t39"]}`, `{"n":39,"tags":["t39"]}`)
			dead, err := fetchtest.DeadLetters(m.Logs, "q", 0, 10)
			if err != nil {
				t.Fatal(err)
			}
			for _, row := range dead.Rows {
				outputs[i] = append(outputs[i], string(row))
			}
			m.must(m.Changes.Delete)
		}
		if len(outputs[0]) != 2 || !slices.Equal(outputs[0], outputs[1]) {
			t.Errorf("the dead letters are\n%s\nwant\n%s", strings.Join(outputs[0], "\n"), strings.Join(outputs[1], "\n"))
		}
	})
}
