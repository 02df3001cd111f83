package api

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"leat/api/access"
	"leat/api/node"
	"leat/log/bus"
)

func TestDeleteBefore(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	s.want(200, "", "POST", "/broker/topics/t/produce-ndjson?partition=1", "a\nb\nc\n")
	const path = "/broker/delete-before"
	s.want(200, `{"ok":true,"deleted_count":2,"freed_bytes":0}`, "POST", path, `{"topic":"t","partition":1,"before_offset":2}`)
	s.want(200, `{"ok":true,"deleted_count":0,"freed_bytes":0}`, "POST", path, `{"topic":"t","partition":1,"before_offset":1}`)
	s.want(200, `{"messages":[{"offset":2,"partition":1,"value":"c"}],"count":1,"next_offset":3,"committed_offset":null,"truncated":false,"skipped":2}`,
		"GET", "/broker/consume/t/g/1?offset=0", "")
	s.want(200, `{"ok":true,"deleted_count":1,"freed_bytes":0}`, "POST", path, `{"topic":"t","partition":1,"before_offset":9000}`)
	s.wantError(400, "missing_topic", "POST", path, `{}`)
	s.wantError(400, "missing_partition", "POST", path, `{"topic":"t"}`)
	s.wantError(400, "missing_offset", "POST", path, `{"topic":"t","partition":0}`)
	s.wantError(400, "invalid_member", "POST", path, `{"topic":"t","partition":4,"before_offset":1}`)
	s.wantError(400, "invalid_member", "POST", path, `{"topic":"t","partition":0,"before_offset":-1}`)
	s.wantError(400, "invalid_topic", "POST", path, `{"topic":"../t","partition":0,"before_offset":1}`)
	s.wantError(404, "unknown_topic", "POST", path, `{"topic":"no","partition":0,"before_offset":1}`)
	s.wantError(400, "unknown_member", "POST", path, `{"topic":"t","partition":0,"before":1}`)
}

// retentionRecorder records the policies that are set.
type retentionRecorder struct {
	node.Services
	set []setRetention
}

type setRetention struct {
	topic     string
	partition int32
	policy    bus.Retention
}

func (r *retentionRecorder) ChangeSettings(ctx context.Context, topic string, p int32, change func(*bus.TopicSettings) error) error {
	return r.Services.ChangeSettings(ctx, topic, p, func(s *bus.TopicSettings) error {
		err := change(s)
		r.set = append(r.set, setRetention{topic, p, s.Retention})
		return err
	})
}

func TestRetention(t *testing.T) {
	t.Parallel()
	recorder := new(retentionRecorder)
	s := withTopic(t, func(c *Config) { recorder.Services, c.Node = c.Node, recorder })
	const path = "/broker/retention"
	for _, c := range []struct{ body, answer string }{
		{`{"topic":"t","ttl_ms":60000}`, `{"ok":true,"topic":"t","partition":null,"ttl_ms":60000,"max_bytes":0}`},
		{`{"topic":"t","partition":2,"max_bytes":1024}`, `{"ok":true,"topic":"t","partition":2,"ttl_ms":0,"max_bytes":1024,"warnings":[`},
		{`{"topic":"*","ttl_ms":1,"max_bytes":2}`, `{"ok":true,"topic":"*","partition":null,"ttl_ms":1,"max_bytes":2}`},
		{`{"topic":"t","ttl_ms":0}`, `{"ok":true,"topic":"t","partition":null,"ttl_ms":0,"max_bytes":0,"warnings":[`},
		{`{"topic":"t","ttl_ms":null,"max_bytes":0}`, `{"ok":true,"topic":"t","partition":null,"ttl_ms":0,"max_bytes":0,"warnings":[`},
		{`{"topic":"t","partition":null,"ttl_ms":null,"max_bytes":null}`, `{"ok":true,"topic":"t","partition":null,"ttl_ms":0,"max_bytes":0}`},
		{`{"topic":"*","partition":null,"ttl_ms":null,"max_bytes":null}`, `{"ok":true,"topic":"*","partition":null,"ttl_ms":0,"max_bytes":0}`},
	} {
		if a := s.do("POST", path, strings.NewReader(c.body)); !strings.HasPrefix(a.body, c.answer) {
			t.Errorf("%s: got %s, want %s", c.body, a.body, c.answer)
		}
	}
	want := fmt.Sprint([]setRetention{
		{"t", -1, bus.Retention{TTLMs: 60000}}, {"t", 2, bus.Retention{MaxBytes: 1024}}, {"*", -1, bus.Retention{TTLMs: 1, MaxBytes: 2}}, {"t", -1, bus.Retention{TTLMs: bus.NoBound}},
		{"t", -1, bus.Retention{MaxBytes: bus.NoBound}}, {"t", -1, bus.Retention{}}, {"*", -1, bus.Retention{}},
	})
	if got := fmt.Sprint(recorder.set); got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
	s.want(200, `{"ok":true,"topic":"t","partition":null,"ttl_ms":0,"max_bytes":0,"cleanup":"compact"}`,
		"POST", path, `{"topic":"t","cleanup":"compact"}`)
	if policy, _ := s.node.Retention("t"); policy != (bus.Retention{Cleanup: bus.CleanupCompact}) {
		t.Errorf("%+v", policy)
	}
	s.wantError(400, "invalid_member", "POST", path, `{"topic":"t","cleanup":"some"}`)
	s.wantError(400, "invalid_member", "POST", path, `{"topic":"*","cleanup":"compact"}`)
	s.wantError(400, "invalid_member", "POST", path, `{"topic":"t","partition":1,"cleanup":"compact"}`)
	s.wantError(400, "missing_topic", "POST", path, `{"ttl_ms":1}`)
	s.wantError(400, "missing_retention", "POST", path, `{"topic":"t"}`)
	s.wantError(400, "invalid_member", "POST", path, `{"topic":"t","ttl_ms":-1}`)
	s.wantError(400, "invalid_member", "POST", path, `{"topic":"*","partition":0,"ttl_ms":1}`)
	s.wantError(400, "invalid_member", "POST", path, `{"topic":"t","partition":9,"ttl_ms":1}`)
	s.wantError(404, "unknown_topic", "POST", path, `{"topic":"no","ttl_ms":1}`)
}

// A request changes no more of a policy than it has to.
func TestRetentionChangesNothingElse(t *testing.T) {
	t.Parallel()
	recorder := new(retentionRecorder)
	s := withTopic(t, func(c *Config) { recorder.Services, c.Node = c.Node, recorder })
	const forEver, both = bus.NoBound, bus.CleanupBoth
	for _, step := range []struct {
		path, body string
		want       bus.Retention
	}{
		{"retention", `{"topic":"t","ttl_ms":0}`, bus.Retention{TTLMs: forEver}},
		{"retention", `{"topic":"t","max_bytes":9}`, bus.Retention{TTLMs: forEver, MaxBytes: 9}},
		{"retention", `{"topic":"t","cleanup":"compact,delete"}`, bus.Retention{TTLMs: forEver, MaxBytes: 9, Cleanup: both}},
		{"topics", `{"name":"t","partitions":4,"compact":true}`, bus.Retention{TTLMs: forEver, MaxBytes: 9, Cleanup: both}},
		{"retention", `{"topic":"t","ttl_ms":5}`, bus.Retention{TTLMs: 5, MaxBytes: 9, Cleanup: both}},
		{"retention", `{"topic":"t","max_bytes":0}`, bus.Retention{TTLMs: 5, MaxBytes: forEver, Cleanup: both}},
		{"retention", `{"topic":"t","ttl_ms":null}`, bus.Retention{MaxBytes: forEver, Cleanup: both}},
		{"retention", `{"topic":"t","max_bytes":null}`, bus.Retention{Cleanup: both}},
	} {
		s.want(200, "", "POST", "/broker/"+step.path, step.body)
		if got := recorder.set[len(recorder.set)-1].policy; got != step.want {
			t.Errorf("after %s the policy is %+v, want %+v", step.body, got, step.want)
		}
	}
}

// Who administers some topics sets no policy for all.
func TestTrimmingScopes(t *testing.T) {
	t.Parallel()
	tokens, err := access.Parse("some@admin=app.:reader@consume=app.")
	if err != nil {
		t.Fatal(err)
	}
	s := serve(t, func(c *Config) { c.Tokens = tokens })
	some, reader := "Authorization: Bearer some", "Authorization: Bearer reader"
	s.want(200, "", "POST", "/broker/topics", `{"name":"app.t","partitions":1}`, some)
	s.want(200, "", "POST", "/broker/retention", `{"topic":"app.t","ttl_ms":1}`, some)
	s.want(200, "", "POST", "/broker/delete-before", `{"topic":"app.t","partition":0,"before_offset":0}`, some)
	s.wantError(403, "forbidden", "POST", "/broker/retention", `{"topic":"*","ttl_ms":1}`, some)
	s.wantError(403, "forbidden", "POST", "/broker/retention", `{"topic":"other","ttl_ms":1}`, some)
	s.wantError(403, "forbidden", "POST", "/broker/delete-before", `{"topic":"other","partition":0,"before_offset":0}`, some)
	s.wantError(403, "forbidden", "POST", "/broker/retention", `{"topic":"app.t","ttl_ms":1}`, reader)
	s.wantError(403, "forbidden", "GET", "/broker/stream/other/0", "", reader)
	if response, _ := s.open("/broker/stream/app.t/0", reader); response.StatusCode != 200 {
		t.Errorf("status %d", response.StatusCode)
	}
}

// The settings for the object store and the other limits do not change each other.
func TestTierSettingsChangeOnlyWhenNamed(t *testing.T) {
	t.Parallel()
	s := withTopic(t, func(c *Config) { c.Tier = func() TierStatus { return TierStatus{Place: "/old"} } })
	const day = `"local_ms":86400000`
	for _, step := range []struct{ change, own, described string }{
		{`"ttl_ms":7`, `"ttl_ms":7,"max_bytes":0}`, `"ttl_ms":7,"max_bytes":0,` + day + `,"local_bytes":0,"tier":true`},
		{`"local_ms":5`, `"ttl_ms":7,"max_bytes":0,"local_ms":5}`, `"ttl_ms":7,"max_bytes":0,"local_ms":5,"local_bytes":0`},
		{`"local_bytes":6`, `"local_ms":5,"local_bytes":6}`, `"ttl_ms":7,"max_bytes":0,"local_ms":5,"local_bytes":6`},
		{`"tier":false`, `"local_bytes":6,"tier":false}`, `"local_ms":5,"local_bytes":6,"tier":false`},
		{`"max_bytes":8,"ttl_ms":null`, `"tier":false}`, `"ttl_ms":0,"max_bytes":8,"local_ms":5,"local_bytes":6,"tier":false`},
		{`"max_bytes":null`, `"tier":false}`, `"ttl_ms":0,"max_bytes":0,"local_ms":5,"local_bytes":6,"tier":false`},
		{`"local_ms":0,"tier":null`, `"local_ms":0,"local_bytes":6}`, `"local_ms":0,"local_bytes":6,"tier":true`},
		{`"local_ms":null,"local_bytes":null`, `"max_bytes":0}`, day + `,"local_bytes":0,"tier":true`},
		{`"partition":1,"local_ms":9`, `"local_ms":9}`, day},
	} {
		a := s.do("POST", "/broker/retention", strings.NewReader(`{"topic":"t",`+step.change+`}`))
		if !strings.HasSuffix(a.body, step.own) {
			t.Errorf("%s: got %s, want the end %s", step.change, a.body, step.own)
		}
		s.wantPart("/broker/topics/t", step.described)
	}
	s.want(200, "", "POST", "/broker/retention", `{"topic":"*","local_ms":3,"local_bytes":4}`)
	s.wantPart("/broker/topics/t", `"local_ms":3,"local_bytes":4,"tier":true`)
	s.wantPart("/broker/topics/t", `"local_offset":0,"tiered_bytes":0`)
	if got, err := s.node.Tiering("t", 1); got != (bus.Tiering{LocalMs: 9, LocalBytes: 4}) || err != nil {
		t.Errorf("partition 1 has %+v, %v", got, err)
	}
	for _, wrong := range []string{`"local_ms":-1`, `"local_bytes":"1"`, `"tier":1`} {
		s.wantError(400, "invalid_member", "POST", "/broker/retention", `{"topic":"t",`+wrong+`}`)
	}
}

func TestTierSettingsWithoutEffectWarn(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	for _, step := range []struct{ change, warning string }{
		{`"topic":"*","local_ms":5`, "--tier-to"},
		{`"topic":"t","tier":false`, ""},
		{`"topic":"t","local_bytes":5`, "which was set earlier"},
		{`"topic":"t","cleanup":"compact","tier":true`, "is compacted"},
	} {
		a := s.do("POST", "/broker/retention", strings.NewReader("{"+step.change+"}"))
		if a.status != 200 || strings.Contains(a.body, "warnings") != (step.warning != "") ||
			!strings.Contains(a.body, step.warning) {
			t.Errorf("%s: got %s, want the warning %q", step.change, a.body, step.warning)
		}
	}
}
