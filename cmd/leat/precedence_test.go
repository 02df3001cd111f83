package main

import (
	"io"
	"strings"
	"testing"

	"leat/cmd/config"
)

// TestPrecedence: flag, environment, file, default, for every option of a node.
func TestPrecedence(t *testing.T) {
	t.Parallel()
	file := writeFile(t, "leat.yaml", "host: file\nport: 1\ntoken: file\nnode_id: file\n")
	for _, c := range []struct {
		env  map[string]string
		args []string
		want string // host, port, node-id
	}{
		{nil, nil, "127.0.0.1 1109 "},
		{nil, []string{"--config", file}, "file 1 file"},
		{map[string]string{"LEAT_CONFIG": file}, nil, "file 1 file"},
		{map[string]string{"LEAT_CONFIG": file, "LEAT_PORT": "2", "RF_HA_NODE_ID": "env"}, nil, "file 2 file"},
		{map[string]string{"LEAT_CONFIG": file, config.HAEnabled: "1", "RF_HA_NODE_ID": "env"}, []string{"--host", "flag"}, "flag 1 env"},
		{map[string]string{"LEAT_CONFIG": "gone.yaml", "LEAT_PORT": "2"}, []string{"--config", file, "--port", "3"}, "file 3 file"},
		{map[string]string{"LEAT_NODE_ID": "a", "RF_HA_NODE_ID": "b", config.HAEnabled: "1"}, nil, "differ"},
	} {
		s := newSession(c.env, io.Discard)
		serve, args, err := newRoot(s).Find(append([]string{"serve"}, c.args...))
		if err == nil {
			err = serve.ParseFlags(args)
		}
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Configure(serve); err != nil {
			if !strings.Contains(err.Error(), c.want) {
				t.Errorf("%+v: %v", c, err)
			}
			continue
		}
		flags := serve.Flags()
		got := flags.Lookup("host").Value.String() + " " + flags.Lookup("port").Value.String() + " " + flags.Lookup("node-id").Value.String()
		if got != c.want {
			t.Errorf("%+v: %q", c, got)
		}
	}
}
