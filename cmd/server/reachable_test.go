package server

import "testing"

func TestReachableHost(t *testing.T) {
	t.Parallel()
	for host, want := range map[string]string{"0.0.0.0": "127.0.0.1", "::": "::1", "10.1.2.3": "10.1.2.3", "leat.example": "leat.example"} {
		if got := reachableHost(host); got != want {
			t.Errorf("%s is reached at %s, not %s", host, got, want)
		}
	}
	if got, _ := (&Settings{Host: "::", Port: 7}).Reachable(); got != "http://[::1]:7" {
		t.Error(got)
	}
	// Where the list of nodes has its port, it is asked there.
	c := Settings{Host: "127.0.0.1", Port: DefaultPort, Replication: Replication{NodeID: "b", Nodes: "a:127.0.0.1:7001:1:7011,b:127.0.0.1:7002:1:7012"}}
	if got, _ := c.Reachable(); got != "http://127.0.0.1:7012" {
		t.Errorf("node b is asked at %s", got)
	}
	c.Port = 7013
	if got, _ := c.Reachable(); got != "http://127.0.0.1:7013" {
		t.Errorf("node b is asked at %s, and was given a port", got)
	}
}
