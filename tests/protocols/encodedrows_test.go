package protocols

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"leat/client"
	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// TestEncodedRowsAtAnyNode registers, produces and consumes at different nodes, without a pause or a redirect.
func TestEncodedRowsAtAnyNode(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	nodes := startKafkaCluster(t)
	curl := http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	post := func(node int, path, body string) {
		t.Helper()
		response, err := curl.Post(nodes[node%3].URL+path, "application/x-www-form-urlencoded", strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		answer, _ := io.ReadAll(response.Body)
		if response.StatusCode != http.StatusOK {
			t.Fatalf("%s: %d %s", path, response.StatusCode, answer)
		}
	}
	for i := range 9 {
		topic := fmt.Sprint("t", i)
		for version := range 2 { // the second row does not fit the first version
			field := fmt.Sprintf("f%d_%d", i, version)
			row := fmt.Sprintf(`{%q:7}`, field)
			post(i, "/subjects/"+topic+"-value/versions?file=a.proto", `syntax = "proto3"; message A { int32 `+field+" = 1; }")
			post(i/3, "/broker/topics/"+topic+"/produce?partition=0&subject="+topic+"-value", row)
			page, err := nodetest.Dial(t, nodes[(i+1)%3].URL).Fetch(t.Context(), client.Fetch{Topic: topic, Decode: true})
			if err != nil || len(page.Records) != version+1 || string(page.Records[version].Value) != row {
				t.Fatalf("%s has %+v, %v", topic, page.Records, err)
			}
		}
	}
}

func TestClientEncodesAndDecodes(t *testing.T) {
	t.Parallel()
	ctx := nodetest.Deadline(t)
	c := nodetest.Dial(t, start(t, t.TempDir()).URL)
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(c.Schemas().RegisterFiles(ctx, "t-value",
		client.SchemaFile{Name: "a.proto", Content: []byte(`syntax = "proto3"; import "m.proto"; message A {} message B { M m = 1; }`)},
		client.SchemaFile{Name: "m.proto", Content: []byte(`syntax = "proto3"; message M { int32 n = 1; }`)}))
	c.MustPost(t, "/broker/topics", map[string]any{"name": "t", "partitions": 1})
	const row = `{"m":{"n":1}}`
	producer := c.NewProducer("t", client.ProducerOptions{Subject: "t-value:1", Message: "B"})
	must(nil, producer.Produce(ctx, client.Record{Key: []byte("k"), Value: []byte(row)}))
	must(nil, producer.Close(ctx))
	must(c.Produce(ctx, "t", []byte("\xff"), client.ProduceOptions{Key: []byte("\xfe")}))
	must(c.Produce(ctx, "t", []byte("words"), client.ProduceOptions{}))

	consumer, err := c.NewConsumer(ctx, client.ConsumerOptions{Topic: "t", Decode: true})
	must(nil, err)
	defer consumer.Close()
	page, err := consumer.Poll(ctx)
	must(nil, err)
	batch, err := c.NewMember(client.MemberOptions{Topic: "t", Group: "g", Name: "m", Decode: true}).Poll(ctx, 0)
	must(nil, err)
	jobs, err := c.Queue("t", "q").Take(ctx, client.TakeOptions{Decode: true})
	must(nil, err)
	var taken []client.Record
	for _, j := range jobs {
		taken = append(taken, j.Record)
	}
	for name, records := range map[string][]client.Record{"consumer": page.Records, "member": batch.Records, "queue": taken} {
		got := ""
		for _, r := range records {
			got += fmt.Sprintf("%s=%s %t;", r.Key, r.Value, r.Reason == "")
		}
		if want := "k=" + row + " true;\xfe=\xff false;=words false;"; got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}
