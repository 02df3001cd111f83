package server

import (
	"errors"
	"strings"
	"testing"

	"leat/api/access"
	"leat/api/node"
	"leat/api/transport"
	"leat/cmd/config"
)

func TestStateDir(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ state, home, want string }{
		{"/state", "/home/u", "/state/leat"},
		{"", "/home/u", "/home/u/.local/state/leat"},
		{"relative", "/home/u", "/home/u/.local/state/leat"}, // to be ignored, as the specification says
		{"", "", ""},
		{"", "relative", ""},
	} {
		got, err := DefaultDataDir(func(name string) string {
			return map[string]string{"XDG_STATE_HOME": c.state, "HOME": c.home}[name]
		})
		if got != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%+v gives %q, %v", c, got, err)
		}
	}
}

func TestSettingsRefused(t *testing.T) {
	t.Parallel()
	good := Settings{Host: "127.0.0.1", DataDir: "d", Limits: node.Limits{Limits: transport.Limits{BodyBytes: 16 << 20}, RecordBytes: 1 << 20, Partitions: 256}}
	for name, c := range map[string]struct {
		change func(*Settings)
		env    map[string]string
		ok     bool
	}{
		"as it is":         {func(*Settings) {}, nil, true},
		"tokens":           {func(c *Settings) { c.Host = "0.0.0.0" }, map[string]string{"RF_BEARER_TOKENS": "a@consume:b"}, true},
		"own tokens":       {func(c *Settings) { c.Host = "::" }, map[string]string{"LEAT_TOKENS": "a"}, true},
		"same twice":       {func(*Settings) {}, map[string]string{"LEAT_TOKENS": "a", "RF_BEARER_TOKENS": "a"}, true},
		"no replication":   {func(*Settings) {}, map[string]string{"RF_HA_ENABLED": "0"}, true},
		"replication":      {func(*Settings) {}, map[string]string{"RF_HA_ENABLED": "true"}, false},
		"open to all":      {func(c *Settings) { c.Host = "0.0.0.0" }, nil, false},
		"dev to all":       {func(c *Settings) { c.Host, c.Dev = "0.0.0.0", true }, map[string]string{"LEAT_TOKENS": "a"}, false},
		"different tokens": {func(*Settings) {}, map[string]string{"LEAT_TOKENS": "a", "RF_BEARER_TOKENS": "b"}, false},
		"unknown scope":    {func(*Settings) {}, map[string]string{"LEAT_TOKENS": "a@write"}, false},
		"two secrets":      {func(c *Settings) { c.HookEnv, c.WebhookEnv = "A", "B" }, nil, true},
		"a shared secret":  {func(c *Settings) { c.HookEnv, c.WebhookEnv = "A,B", "B@hooks.example" }, nil, false},
		"a secret's value": {func(c *Settings) { c.HookEnv = "A=b" }, nil, false},
		"a port in host":   {func(c *Settings) { c.Host = "127.0.0.1:80" }, nil, false},
		"a URL as host":    {func(c *Settings) { c.Host = "http://127.0.0.1" }, nil, false},
		"an IPv6 host":     {func(c *Settings) { c.Host = "::1" }, nil, true},
		"no host":          {func(c *Settings) { c.Host = " " }, nil, false},
		"port":             {func(c *Settings) { c.Port = -1 }, nil, false},
		"large bodies":     {func(c *Settings) { c.Limits.BodyBytes = 65 << 20 }, nil, false},
		"large records":    {func(c *Settings) { c.Limits.RecordBytes = 17 << 20 }, nil, false},
		"log level":        {func(c *Settings) { c.LogLevel = "Warn" }, nil, true},
		"no such level":    {func(c *Settings) { c.LogLevel = "loud" }, nil, false},
		"every web page":   {func(c *Settings) { c.CORSOrigin = "*" }, nil, false},
		"all with a token": {func(c *Settings) { c.CORSOrigin = "*" }, map[string]string{"LEAT_TOKENS": "a"}, true},
		"no origin":        {func(c *Settings) { c.CORSOrigin = "app.example.com" }, nil, false},
		"no partitions":    {func(c *Settings) { c.Limits.Partitions = 0 }, nil, false},
	} {
		s := good
		c.change(&s)
		_, err := s.Check(func(name string) string { return c.env[name] })
		if (err == nil) != c.ok || err != nil && !refusedSetting(err) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestTidyTokens: each token is what is between quotes and line ends; one with a line end
// TestTidyTokens is refused, because no request could have it.
func TestTidyTokens(t *testing.T) {
	t.Parallel()
	c := &Settings{Host: "127.0.0.1"}
	for text, want := range map[string]bool{"alpha\n": true, "\"alpha\":beta\r\n": true, "alpha : beta": true, "alpha\nbeta": false} {
		_, err := c.readTokens(func(name string) string { return map[string]string{"LEAT_TOKENS": text}[name] })
		if (err == nil) != want || err != nil && !strings.Contains(err.Error(), "line end") {
			t.Errorf("%q: %v", text, err)
		}
	}
	if got := tidyTokens("\"alpha\":'beta'\n"); got != "alpha:beta" {
		t.Errorf("%q", got)
	}
}

// TestClusterListensOnItsOwnAddress: the settings of Ayder's clusters have
// TestClusterListensOnItsOwnAddress and no host.
func TestClusterListensOnItsOwnAddress(t *testing.T) {
	t.Parallel()
	const nodes = "a:10.1.2.3:7000:1,b:10.1.2.4:7000:1,c:10.1.2.5:7000:1"
	for _, c := range []struct {
		nodes, host, tokens string
		dev                 bool
		also, warning       string
	}{
		{nodes: nodes, tokens: "x", also: "10.1.2.3"},
		{nodes: nodes, tokens: "x", host: "127.0.0.1", warning: "give --host"},
		{nodes: nodes, tokens: "x", host: "0.0.0.0"},
		{nodes: nodes, warning: "set LEAT_TOKENS"},
		{nodes: nodes, tokens: "x", dev: true, warning: "give --host"},
		{nodes: strings.ReplaceAll(nodes, "10.1.2", "127.0.0"), tokens: "x"},
		{tokens: "x"},
	} {
		s := Settings{Host: "127.0.0.1", Dev: c.dev, Replication: Replication{NodeID: "a"}}
		var err error
		if s.Members, err = ParseNodes(c.nodes); err != nil {
			t.Fatal(err)
		}
		if s.tokens, err = access.Parse(c.tokens); err != nil {
			t.Fatal(err)
		}
		if c.host != "" {
			s.Host, s.HostSet = c.host, true
		}
		warnings := strings.Join(s.listenToOthers(), "\n")
		if s.alsoOn != c.also || (warnings == "") != (c.warning == "") || !strings.Contains(warnings, c.warning) {
			t.Errorf("%+v: also on %q, %q", c, s.alsoOn, warnings)
		}
	}
}

// refusedSetting tells whether an error is about a setting that is wrong.
func refusedSetting(err error) bool {
	var e *config.Error
	return errors.As(err, &e) && e.Code == "usage"
}
