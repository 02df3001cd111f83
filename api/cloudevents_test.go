package api

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"leat/client"
	"leat/internal/fault"
	"leat/log/bus"
)

const (
	produceEvents = "/broker/topics/t/produce-ndjson?envelope=cloudevents"
	batchMode     = "Content-Type: application/cloudevents-batch+json"
	asDev         = "Authorization: Bearer dev"
)

func cloudEvent(id int, data string) string {
	return fmt.Sprintf(`{"specversion":"1.0","type":"paid","source":"/shop","id":"%d","data":%s}`, id, data)
}

func recordOfEvent(id int, key, data string) string {
	return fmt.Sprintf("%s|%s|content-type=application/json|ce_id=%d|ce_source=/shop|ce_specversion=1.0|ce_type=paid", key, data, id)
}

// sendEvents produces CloudEvents, and checks the members count and duplicate of the answer.
func (s *testServer) sendEvents(count int, duplicate bool, body string, headers ...string) {
	s.t.Helper()
	a := s.do("POST", produceEvents, strings.NewReader(body), append(headers, asDev)...)
	if m := a.json(s.t); a.status != 200 || m["count"] != float64(count) || m["duplicate"] != duplicate {
		s.t.Errorf("%.80s: got %s, want %d and %v", body, a.body, count, duplicate)
	}
}

func TestCloudEventModes(t *testing.T) {
	t.Parallel()
	s := withHook(t, `"partitions":1,`+partnerHook)
	binary := func(id int) []string {
		return []string{"Content-Type: application/json", "ce-specversion: 1.0", "ce-type: paid", "ce-source: /shop", fmt.Sprint("ce-id: ", id)}
	}
	const structured, data = "Content-Type: application/cloudevents+json", `{"a":1}`
	s.sendEvents(1, false, data, binary(1)...)
	s.sendEvents(1, false, cloudEvent(2, data), structured)
	s.sendEvents(4, false, "["+cloudEvent(1, data)+","+cloudEvent(3, data)+","+cloudEvent(3, "0")+","+cloudEvent(4, data)+"]", batchMode)
	s.sendEvents(1, true, `{"other":"data"}`, binary(2)...)
	s.sendEvents(0, false, "[]", batchMode)
	s.deliver(hookStoredOne, data, append(binary(5), "X-ID: 1")...)
	s.deliver(hookRepeated, cloudEvent(5, data), structured, "X-ID: 2")
	s.deliver(`{"ok":true,"count":2,"duplicate":false}`, "["+cloudEvent(4, data)+","+cloudEvent(6, data)+"]", batchMode)

	c, err := client.New(client.Options{Servers: []string{"http://" + s.address}, Token: "dev"})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	done, err := c.ProduceCloudEvents(t.Context(), "t", []byte(cloudEvent(7, data)), client.ProduceOptions{})
	if err != nil || done.Records != 1 || done.Offset == nil || *done.Offset != 6 {
		t.Errorf("the client gets %+v, %v", done, err)
	}

	incomplete := "[" + cloudEvent(8, data) + `,{"specversion":"1.0","type":"paid","id":"9"}]`
	if m := s.wantError(400, "invalid_envelope", "POST", produceEvents, incomplete, batchMode, asDev); m["event"] != 2.0 {
		t.Errorf("the error does not name the event: %v", m)
	}
	s.wantError(400, "invalid_envelope", "POST", "/hooks/t", incomplete, batchMode, partnerSignature(incomplete))
	s.wantError(400, "invalid_envelope", "POST", "/hooks/t", data, "ce-id: 10", partnerSignature(data))
	s.wantError(400, "invalid_envelope", "POST", produceEvents, data, asDev)
	s.wantError(415, "unsupported_media_type", "POST", produceEvents, "x", "Content-Type: application/cloudevents+avro", asDev)
	for _, parameter := range []string{"idempotency_key=k", "encoding=b64", "file=a.json"} {
		s.wantError(400, "invalid_parameter", "POST", produceEvents+"&"+parameter, cloudEvent(11, data), asDev)
	}
	var want []string
	for id := 1; id <= 7; id++ {
		want = append(want, recordOfEvent(id, "", data))
	}
	s.wantRecordsOfT(want...)
}

// A batch that has failed midway is completed by its repetition, also after the topic has gained partitions. The events
// of each key stay in order.
func TestCloudEventsKeepTheOrderOfKeys(t *testing.T) {
	t.Parallel()
	s := withHook(t, `"partitions":3,"key_field":"k"`)
	var events, want []string
	for id := range 200 {
		data := fmt.Sprintf(`{"k":%d,"n":%d}`, id%7, id)
		events, want = append(events, cloudEvent(id, data)), append(want, recordOfEvent(id, fmt.Sprint(id%7), data))
	}
	batch := "[" + strings.Join(events, ",") + "]"
	s.node.failAppends(func(_ context.Context, a bus.Append) error {
		if bytes.Contains(a.Block.Bytes, []byte(`"n":100}`)) {
			return fault.New(fault.Timeout, "unknown_outcome", "not now")
		}
		return nil
	})
	if m := s.wantError(503, "unknown_outcome", "POST", produceEvents, batch, batchMode, asDev); m["retryable"] != true {
		t.Errorf("the call is safe to repeat, but the error is %v", m)
	}
	s.node.failAppends(nil)
	s.sendEvents(200, false, batch, batchMode)
	s.want(200, "", "PATCH", "/broker/topics/t?allow_loss=1", `{"partitions":5}`, asDev)
	s.sendEvents(200, true, batch, batchMode)
	s.sendEvents(1, true, cloudEvent(0, `{"k":"another key"}`))
	got := s.recordsOfT()
	for _, all := range [][]string{got, want} {
		slices.SortStableFunc(all, func(a, b string) int { return int(a[0]) - int(b[0]) })
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %.60q", got)
	}
}

func TestCloudEventsObeyTheSchema(t *testing.T) {
	t.Parallel()
	s := withHook(t, `"partitions":1`)
	s.want(200, "", "POST", "/subjects/t-value/versions",
		`{"schema":"{\"type\":\"record\",\"name\":\"R\",\"fields\":[{\"name\":\"a\",\"type\":\"long\"}]}"}`, asDev)
	s.want(200, "", "PATCH", "/broker/topics/t", `{"enforce_schema":true}`, asDev)
	s.wantError(422, "invalid_row", "POST", produceEvents, "["+cloudEvent(1, `{"a":1}`)+","+cloudEvent(2, `{"a":"x"}`)+"]", asDev)
	s.wantRecordsOfT()
	s.sendEvents(1, false, cloudEvent(1, `{"a":1}`))
	s.wantRecordsOfT(recordOfEvent(1, "", "\x00\x00\x00\x00\x01\x02"))
}
