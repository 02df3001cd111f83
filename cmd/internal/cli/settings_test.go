package cli

import "testing"

func TestServiceLinksAreIgnored(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, value string
		ignored     bool
	}{
		{"LEAT_PORT", "tcp://10.96.0.7:1109", true},
		{"LEAT_SQL_PORT", "tcp://[fd00::7]:5433", true},
		{"LEAT_KAFKA_PORT", "udp://10.96.0.7:9092", true},
		{"LEAT_PORT", "1109", false},
		{"LEAT_PORT", "http://localhost:1109", false}, // a mistake, which has to be reported
		{"LEAT_SERVER", "tcp://10.96.0.7:1109", false},
	} {
		if got := normalizeEnv(func(string) string { return c.value })(c.name); (got == "") != c.ignored {
			t.Errorf("%s=%s gives %q", c.name, c.value, got)
		}
	}
}
