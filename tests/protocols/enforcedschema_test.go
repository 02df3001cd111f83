package protocols

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"leat/client"
	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// TestEnforcedSchemaForAllWriters: Kafka's producers, SQL and sinks cannot store what a topic's schema refuses.
func TestEnforcedSchemaForAllWriters(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := startKafka(t, t.TempDir(), 0)
	c := nodetest.Dial(t, n.URL)
	sql := func(text string) error {
		_, err := c.Call(t.Context(), client.Request{Method: http.MethodPost, Path: "/sql", Body: []byte(text)})
		return err
	}
	if err := sql(`CREATE TABLE stock (id int PRIMARY KEY, n int)`); err != nil {
		t.Fatal(err)
	}
	c.MustPost(t, "/subjects/orders-value/versions", map[string]any{"schema": `{"type":"record","name":"O","fields":[{"name":"id","type":"long"}]}`})
	c.MustPost(t, "/subjects/stock-value/versions", map[string]any{"schemaType": "JSON", "schema": `{"properties":{"n":{"minimum":0}}}`})
	c.MustPost(t, "/broker/topics", map[string]any{"name": "orders", "partitions": 1, "enforce_schema": true})
	if _, err := c.ChangeTopic(t.Context(), "stock", client.TopicChange{EnforceSchema: new(true)}); err != nil {
		t.Fatal(err)
	}

	const order = "\x00\x00\x00\x00\x01\x0e"
	for _, compression := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression()} {
		for _, r := range []struct {
			topic, value string
			fits         bool
		}{
			{"orders", order, true}, {"orders", "", true}, {"orders", `{"id":7}`, false}, {"orders", order + "\x01", false},
			{"orders", "\x00\x00\x00\x00\x02{}", false}, {"stock", `{"id":1,"n":-1,"pad":"` + strings.Repeat("x", 9999) + `"}`, false},
		} {
			record := &kgo.Record{Topic: r.topic, Key: []byte("k")}
			if r.value != "" {
				record.Value = []byte(r.value)
			}
			err := n.client(t, kgo.ProducerBatchCompression(compression)).ProduceSync(t.Context(), record).FirstErr()
			if r.fits && err != nil || !r.fits && !errors.Is(err, kerr.InvalidRecord) {
				t.Errorf("%s %.40q: got %v", r.topic, r.value, err)
			}
		}
	}

	if err := sql(`INSERT INTO stock VALUES (1, 5), (2, 0); DELETE FROM stock WHERE id = 2`); err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{`INSERT INTO stock VALUES (3, 1), (4, -1)`, `UPDATE stock SET n = n - 6`} {
		if err := sql(text); !strings.Contains(fmt.Sprint(err), `violates the schema "stock-value": field "n"`) {
			t.Errorf("%s: got %v", text, err)
		}
	}
	if got := runSpec(t, c, `{"sql":"SELECT * FROM stock"}`); got != `[{"id":1,"n":5}]` {
		t.Errorf("the table has %s", got)
	}

	if _, err := c.ProduceLines(t.Context(), "raw", []byte("{\"id\":1}\n{\"id\":\"two\"}\n{\"id\":3}"), client.ProduceOptions{}); err != nil {
		t.Fatal(err)
	}
	c.MustStart(t, []byte(`{"name":"copy","source":{"topic":"raw"},"sink":{"topic":"orders"},"on_error":{"topic":"refused"}}`))
	testenv.Succeeds(t, "the sink has encoded two rows, and refused one", func() error {
		stored, err1 := c.Fetch(t.Context(), client.Fetch{Topic: "orders", Limit: 10})
		letters, err2 := c.Get(t.Context(), "/queries/copy/dead-letters", nil)
		var values []string
		for _, r := range stored.Records {
			values = append(values, string(r.Value))
		}
		if got, want := fmt.Sprintf("%q", values), fmt.Sprintf("%q", []string{order, "", order, "", order[:5] + "\x02", order[:5] + "\x06"}); got != want ||
			!strings.Contains(string(letters), `the topic enforces the schema`) {
			return fmt.Errorf("got %s and %s: %w", got, letters, errors.Join(err1, err2))
		}
		return nil
	})
}
