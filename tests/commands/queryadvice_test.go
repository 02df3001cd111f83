package commands

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
)

// TestSpecCommandsPrintWarnings: each command that sends a spec prints the warnings of the answer.
func TestSpecCommandsPrintWarnings(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"ok":true,"name":"q","warnings":["look"]}`)
	}))
	defer server.Close()
	for _, command := range []string{"create", "validate", "edit q", "edit q --rebuild"} {
		got := leat(t, "{}", nil, strings.Fields("query "+command+" -f - --server "+server.URL)...)
		if got.err != "warning: look\n" {
			t.Errorf("%s: %+v", command, got)
		}
	}
}

// TestSQLOnTheCommandLine: a statement in place of a command, a file or a spec gets a message that names SQL.
func TestSQLOnTheCommandLine(t *testing.T) {
	t.Parallel()
	const statement = "select count(*) from t"
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	for _, args := range [][]string{
		{statement}, {"query", statement}, {"query", "create", statement}, {"query", "create", "-f", statement},
		{"query", "run", statement, "--input", "-"},
	} {
		got := leat(t, statement, map[string]string{"LEAT_SERVER": server.URL}, args...)
		if !strings.Contains(got.err, "to run SQL once") {
			t.Errorf("%q: %+v", args, got)
		}
	}
	if got := leat(t, statement, nil, "query", "run", "-", "--input", os.DevNull); got.out != "{\"count\":0}\n" {
		t.Errorf("a run of a statement: %+v", got)
	}
}
