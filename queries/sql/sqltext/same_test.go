package sqltext

import "testing"

func TestSame(t *testing.T) {
	for _, c := range []struct {
		a, b string
		same bool
	}{
		{"SELECT a+1 FROM t WHERE b>=-2;", "select A + 1 -- one\n from /* x */ T where b >= - 2", true},
		{"SELECT f(a,b)::text", "SELECT f ( a , b ) :: text", true},
		{"SELECT a IN('x')", "SELECT a IN ('x')", true},
		{"SELECT 'a'", "SELECT 'A'", false},
		{"SELECT 'a b'", "SELECT 'a  b'", false},
		{"SELECT E'a'", "SELECT E'A'", false},
		{"SELECT $$a$$", "SELECT $$A$$", false},
		{`SELECT "a"`, `SELECT "A"`, false},
		{"SELECT ä", "SELECT Ä", false},
		{"SELECT x'1'", "SELECT x '1'", false},
		{"SELECT 1e1", "SELECT 1 e1", false},
		{"SELECT a ~- b", "SELECT a ~ -b", false},
		{"SELECT a", "SELECT a, b", false},
		{"SELECT a, b", "SELECT a", false},
	} {
		if got := Same(c.a, c.b); got != c.same {
			t.Errorf("Same(%q, %q) = %t", c.a, c.b, got)
		}
	}
}
