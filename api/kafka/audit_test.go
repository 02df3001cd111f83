package kafka

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/api/access"
)

// TestEveryCallIsAudited makes every call of the table with a token that may make it, and with one that may not.
func TestEveryCallIsAudited(t *testing.T) {
	t.Parallel()
	g := newRig(t, nil)
	for _, who := range []struct{ token, position string }{{"watcher", "3"}, {"boss", "1"}} {
		c := g.dial(t, who.token)
		for _, s := range calls() {
			if s.public {
				continue
			}
			g.lines()
			a := c.must(example(s.key, s.max, "payroll", "salaries"))
			want := ""
			switch {
			case slices.ContainsFunc(errorCodes(a), isRefusal):
				want = "WARN refused call"
			case s.scope == access.Admin:
				want = "INFO administrative call"
			case who.token == "watcher":
				continue // a call that leaves out what the token does not cover may count as refused
			}
			got := ""
			for _, line := range g.lines() {
				got += fmt.Sprint(line["level"], " ", line["msg"])
				from, _ := line["from"].(string)
				if line["token"] != who.position || line["call"] != s.key.Name() || !strings.HasPrefix(from, "127.0.0.1:") {
					t.Errorf("%s with the token %s: %v", s.key.Name(), who.token, line)
				}
			}
			if got != want {
				t.Errorf("%s with the token %s is logged as %q, want %q", s.key.Name(), who.token, got, want)
			}
		}
	}
}

func TestAuditLines(t *testing.T) {
	t.Parallel()
	g := newRig(t, nil)
	setting := func(name, value string, dry bool) kmsg.Request {
		q := example(kmsg.AlterConfigs, 2, "payroll", "").(*kmsg.AlterConfigsRequest)
		q.ValidateOnly, q.Resources[0].Configs = dry, []kmsg.AlterConfigsRequestResourceConfig{{Name: name, Value: &value}}
		return q
	}
	for _, c := range []struct {
		name, token string
		request     kmsg.Request
		want        [][]string // the parts of each line
	}{
		{"a wrong token", "s3cret", nil, [][]string{{"token:unknown", "call:SASLAuthenticate", "error:unauthorized"}}},
		{"no login", "", &kmsg.MetadataRequest{}, [][]string{{"token:none", "call:Metadata", "error:unauthorized"}}},
		{"a setting", "boss", setting("retention.ms", "7000", false), [][]string{{"name:payroll", "result:OK", "7000"}}},
		{"a dry run", "boss", setting("retention.ms", "7000", true), nil},
		{"a password", "boss", setting("ssl.key.password", "s3cret", false), [][]string{{"result:INVALID_CONFIG"}}},
		{
			"several topics", "clerk",
			&kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{"shop.orders", "payroll", "shop.none"}},
			[][]string{
				{"refused call", "token:2", `"payroll"`, "error:forbidden"},
				{"administrative call", "name:shop.orders", "result:OK"},
				{"administrative call", "name:shop.none", "result:UNKNOWN_TOPIC_OR_PARTITION"},
			},
		},
	} {
		g.lines()
		client := g.dial(t, c.token)
		if c.request != nil {
			_, _ = client.call(c.request)
		}
		lines := g.lines()
		if len(lines) != len(c.want) || strings.Contains(fmt.Sprint(lines), "s3cret") {
			t.Errorf("%s: %v", c.name, lines)
			continue
		}
		for i, parts := range c.want {
			for _, part := range parts {
				if !strings.Contains(fmt.Sprint(lines[i]), part) {
					t.Errorf("%s: %v lacks %s", c.name, lines[i], part)
				}
			}
		}
	}
}
