package api

import (
	"fmt"
	"strings"
	"testing"

	"leat/log/bus"
)

func TestTopicUpdate(t *testing.T) {
	t.Parallel()
	s := serve(t, func(c *Config) { c.Tokens = tokens(t, "root:part@admin=app.:writer@produce") })
	const root = "Authorization: Bearer root"
	s.want(200, "", "POST", "/broker/topics", `{"name":"t","partitions":3}`, root)
	s.want(200, `{"ok":true,"topic":"t","partitions":5,"warnings":["new records of a key may go to another partition than the earlier ones"]}`,
		"PATCH", "/broker/topics/t", `{"partitions":5}`, root)
	s.want(200, `{"ok":true,"topic":"t","partitions":5,"warnings":[]}`, "PATCH", "/broker/topics/t", `{"partitions":5}`, root)
	s.want(200, "", "POST", "/broker/topics/t/produce?partition=4", "x", root)
	s.wantError(409, "topic_exists", "PATCH", "/broker/topics/t", `{"partitions":4}`, root)
	s.wantError(400, "missing_partition", "PATCH", "/broker/topics/t", `{}`, root)
	s.wantError(400, "invalid_member", "PATCH", "/broker/topics/t", `{"partitions":257}`, root)
	s.wantError(404, "unknown_topic", "PATCH", "/broker/topics/no", `{"partitions":4}`, root)
	s.wantError(403, "forbidden", "PATCH", "/broker/topics/t", `{"partitions":9}`, "Authorization: Bearer part")
	s.wantError(403, "forbidden", "PATCH", "/broker/topics/t", `{"partitions":9}`, "Authorization: Bearer writer")
}

// TestPartitionsOfAnotherNode: a partition can be used through every node as soon as one of them has added it.
func TestPartitionsOfAnotherNode(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	add := func() {
		known, _ := s.node.Topic("t")
		_, _ = s.node.GrowTopic(t.Context(), "t", known.Partitions+1)
	}
	s.node.set(func(h *hooks) {
		h.members, h.confirmed = []bus.Member{{ReplicaID: 1, ID: "a"}, {ReplicaID: 2, ID: "b"}}, add
	})
	for _, call := range [][3]string{
		{"POST", "/broker/topics/t/produce?partition=NEW", "x"},
		{"POST", "/broker/topics/t/produce-ndjson?envelope=1&partition=NEW", `{"value":1}`},
		{"POST", "/broker/topics/t/produce-ndjson?envelope=1", `{"value":1,"partition":NEW}`},
		{"POST", "/broker/query", `{"source":{"topic":"t","partition":NEW}}`},
		{"GET", "/broker/topics/t/records?partition=NEW", ""},
		{"GET", "/broker/consume/t/g/NEW", ""},
		{"POST", "/broker/commit", `{"topic":"t","group":"g","partition":NEW,"offset":0}`},
		{"POST", "/broker/ack", `{"topic":"t","group":"g","records":[{"partition":NEW,"offset":0}]}`},
		{"POST", "/broker/delete-before", `{"topic":"t","partition":NEW,"before_offset":0}`},
	} {
		known, _ := s.node.Topic("t")
		fill := func(text string) string { return strings.ReplaceAll(text, "NEW", fmt.Sprint(known.Partitions)) }
		s.want(200, "", call[0], fill(call[1]), fill(call[2]))
	}
	s.node.set(func(h *hooks) { h.confirmed = nil })
	s.wantError(400, "invalid_parameter", "GET", "/broker/consume/t/g/199", "")
}
