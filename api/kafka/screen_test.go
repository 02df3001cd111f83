package kafka

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/api/access"
)

// TestEveryCallChecksItsTopics sends every version of every call in the table with a token for other topics.
func TestEveryCallChecksItsTopics(t *testing.T) {
	t.Parallel()
	g := newRig(t, nil)
	boss := g.dial(t, "boss")
	boss.must(example(kmsg.Produce, 7, "payroll", ""))
	boss.must(example(kmsg.OffsetCommit, 7, "payroll", "salaries"))
	state := func() string {
		return fmt.Sprint(boss.must(example(kmsg.Fetch, 11, "payroll", "")), g.config.Node.ListTopics(),
			boss.must(example(kmsg.OffsetFetch, 5, "payroll", "salaries")).AppendTo(nil))
	}
	before := state()
	for _, token := range []string{"clerk", "watcher"} {
		c := g.dial(t, token)
		for _, s := range calls() {
			for version := s.min; version <= s.max && !s.public; version++ {
				q := example(s.key, version, "payroll", "salaries")
				named := bytes.Contains(frame(q), []byte("payroll"))
				if s.scope == access.Any || s.key == kmsg.CreateACLs || s.key == kmsg.DeleteACLs {
					named = false // these have no topics, and their filters are not looked at
				}
				a := c.must(q)
				name := fmt.Sprintf("%s v%d with the token %s", s.key.Name(), version, token)
				shown := bytes.Contains(a.AppendTo(nil), []byte("payroll"))
				refused := slices.ContainsFunc(errorCodes(a), isRefusal)
				switch {
				case bytes.Contains(a.AppendTo(nil), []byte(masked+"payroll")) && a.IsFlexible():
					t.Errorf("%s: the response has the masked name: %+v", name, a)
				case shown && !(named && refused):
					t.Errorf("%s: the response is %+v", name, a)
				case token == "watcher" && !refused && (s.scope == access.Admin || s.scope == access.Consume):
					t.Errorf("%s: not refused: %+v", name, a)
				}
			}
		}
	}
	if after := state(); after != before {
		t.Errorf("the topic was\n%s\nand is\n%s", before, after)
	}
}

// TestCarelessHandler has handlers that check nothing. They still cannot reach or show the topics of other tokens.
func TestCarelessHandler(t *testing.T) {
	t.Parallel()
	g := newRig(t, func(s *Server) {
		s.calls[kmsg.DeleteTopics].handle = typed(
			func(r *call, q *kmsg.DeleteTopicsRequest) (*kmsg.DeleteTopicsResponse, error) {
				a := kmsg.NewPtrDeleteTopicsResponse()
				for _, name := range q.TopicNames {
					code := codeOf(s.config.Node.DeleteTopic(r.ctx, name))
					a.Topics = append(a.Topics, kmsg.DeleteTopicsResponseTopic{Topic: &name, ErrorCode: code})
				}
				return a, nil
			})
		s.calls[kmsg.Metadata].handle = typed(func(*call, *kmsg.MetadataRequest) (*kmsg.MetadataResponse, error) {
			a := kmsg.NewPtrMetadataResponse()
			for _, topic := range s.config.Node.ListTopics() {
				a.Topics = append(a.Topics, kmsg.MetadataResponseTopic{Topic: &topic.Name})
			}
			return a, nil
		})
	})
	c := g.dial(t, "clerk")
	listed := c.must(&kmsg.MetadataRequest{Version: 4}).(*kmsg.MetadataResponse).Topics
	if len(listed) != 1 || *listed[0].Topic != "shop.orders" {
		t.Errorf("the topics are %+v", listed)
	}
	q := &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{"payroll", "shop.orders"}}
	got := c.must(q).(*kmsg.DeleteTopicsResponse).Topics
	if *got[0].Topic != "payroll" || got[0].ErrorCode != kerr.TopicAuthorizationFailed.Code || got[1].ErrorCode != 0 {
		t.Errorf("the response is %+v", got)
	}
	if left := g.config.Node.ListTopics(); len(left) != 1 || left[0].Name != "payroll" {
		t.Errorf("the topics after the call are %+v", left)
	}
}

// TestRevokedDuringAFetch takes a token away while its fetch waits. It does not get the record that comes afterwards.
func TestRevokedDuringAFetch(t *testing.T) {
	t.Parallel()
	waiting := make(chan struct{})
	g := newRig(t, func(s *Server) {
		fetch := s.calls[kmsg.Fetch].handle
		s.calls[kmsg.Fetch].handle = func(r *call, q kmsg.Request) (kmsg.Response, error) {
			close(waiting)
			return fetch(r, q)
		}
	})
	c, q := g.dial(t, "other"), example(kmsg.Fetch, 11, "payroll", "").(*kmsg.FetchRequest)
	q.MinBytes, q.MaxWaitMillis = 1, 60_000
	_, _ = c.Write(frame(q))
	<-waiting
	if err := g.config.Gate.SetTokens(parseTokens(t, "boss@admin:other@consume=shop.")); err != nil {
		t.Fatal(err)
	}
	g.dial(t, "boss").must(example(kmsg.Produce, 7, "payroll", ""))
	if a, err := c.receive(q); err == nil {
		t.Errorf("the response is %+v", a)
	}
}
