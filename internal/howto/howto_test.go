package howto

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
)

func TestTranslations(t *testing.T) {
	t.Parallel()
	names := []string{"shop.by-day_1", "7"}
	for _, row := range Table() {
		call := row.Call.For(names...)
		for _, message := range []string{
			"%s", `query "q" waits: use %s, or (%[1]s).`, `the query's "a\"b" and 'c' need %s, as "d" does`,
			`cannot read "trunca…; use %s`, `cannot read "trunca…; use %s and "until"`,
		} {
			sent := fmt.Sprintf(message, call)
			want := fmt.Sprintf(message, Call(row.Command).For(names...))
			if got := Commands(sent); got != want || Commands(got) != want {
				t.Errorf("Commands(%s) = %s, want %s", sent, got, want)
			}
			want = fmt.Sprintf(message, cmp.Or(Call(row.Statement), row.Call).For(names...))
			if got := Statements(sent); got != want {
				t.Errorf("Statements(%s) = %s, want %s", sent, got, want)
			}
		}
		for _, form := range []string{row.Command, cmp.Or(row.Statement, row.Command)} {
			if strings.Count(form, "%s") != strings.Count(string(row.Call), "%s") {
				t.Errorf("%s does not have the names of %s", form, row.Call)
			}
		}
	}
}

func TestUserTextIsKept(t *testing.T) {
	t.Parallel()
	messages := []string{"", "GET /queries/q", "`GET /queries/`", "`GET /queries/q", "`GET /queries/q/x`", "\xff \"\\"}
	for _, row := range Table() {
		for _, format := range []string{`%q is no number`, `the record {"a":%q}`, `the key [1,%q]`, `in x == '%s'`} {
			messages = append(messages, fmt.Sprintf(format, "see "+row.Call.For("q", "r")))
		}
	}
	for _, message := range messages {
		if Commands(message) != message || Statements(message) != message {
			t.Errorf("%s became %s and %s", message, Commands(message), Statements(message))
		}
	}
}

func TestNamesThatNeedEscaping(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"", "a b", `a"b`, "a;b", "$a", "-a", "a/b", "%s", "é"} {
		if got := Commands(AbortTransaction.For(name)); got != `"leat transactions abort NAME"` {
			t.Errorf("%q: %s", name, got)
		}
	}
}
