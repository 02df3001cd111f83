package commands

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"leat/internal/howto"
	"leat/internal/testenv"
)

// adviceScene is a scenario that provokes a piece of advice and then follows it. The scenes of a list build on each
// other.
type adviceScene struct {
	advice howto.Call
	names  string // of the advice, separated by spaces
	setup  string // for the shell
	// call and command are the same request, whose answer has the advice. They are empty for advice that needs a fault,
	// which the tests of its package provoke.
	call, command string
	body          string // the spec, record or statement that the user has; also in the file SPEC.json
	value, unit   string // of an option whose value is left to the user; only a flag has the unit
	unprovoked    bool   // the request takes the option, but its answer has no reason to advise it
	// want is a pattern for the answer to the advice or, if there is a check, for the eventual output of that command.
	check, want string
}

// adviceReader is a user of HTTP or of the command line.
type adviceReader interface {
	// ask sends the request of a scene. It returns the answer, and the form that the advice has to have there.
	ask(t *testing.T, s adviceScene) (answer, advice string)
	// follow does what the advice says, once.
	follow(t *testing.T, s adviceScene, advice string) (answer string, ok bool)
}

func (s adviceScene) text() string { return s.advice.For(strings.Fields(s.names)...) }

// fillPlaceholders replaces the words in capitals that calls and commands share.
var fillPlaceholders = strings.NewReplacer("NAME", "totals", "KEY", "k", "=FILE", "=SPEC.json", ":N}", ":9}", "partitions N", "partitions 9").Replace

type httpReader struct{ *workspace }

// send is like sendRaw, but removes the backslashes before quotation marks from the answer.
func (r httpReader) send(t *testing.T, call, body string) (answer string, ok bool) {
	t.Helper()
	answer, ok = r.sendRaw(t, call, body)
	return strings.ReplaceAll(answer, `\"`, `"`), ok
}

func (r httpReader) sendRaw(t *testing.T, call, body string) (answer string, ok bool) {
	t.Helper()
	method, rest, _ := strings.Cut(call, " ")
	path, inline, _ := strings.Cut(rest, " ")
	request, err := http.NewRequestWithContext(t.Context(), method, r.url+path, strings.NewReader(cmp.Or(inline, body)))
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded") // as curl -d does
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(text), response.StatusCode < http.StatusMultipleChoices
}

func (r httpReader) ask(t *testing.T, s adviceScene) (answer, advice string) {
	t.Helper()
	if s.call != "" {
		answer, _ = r.send(t, s.call, s.body)
	}
	if strings.Contains(answer, `"leat `) {
		t.Errorf("%s names a command: %s", s.call, answer)
	}
	return answer, s.text()
}

func (r httpReader) follow(t *testing.T, s adviceScene, advice string) (string, bool) {
	t.Helper()
	if parts := strings.Split(advice, "`"); len(parts) > 1 {
		advice = parts[1]
	}
	switch {
	case strings.Contains(s.text(), "(body: "):
		return r.send(t, fillPlaceholders(advice), s.body)
	case strings.Contains(advice, " /"):
		return r.send(t, strings.Replace(fillPlaceholders(advice), "…", s.body, 1), "")
	case advice[0] == '"':
		return r.send(t, strings.Replace(s.call, "{", "{"+advice+",", 1), "")
	case strings.Contains(s.call, "?"):
		return r.send(t, s.call+"&"+advice, s.body)
	}
	return r.send(t, s.call+"?"+advice+s.value, s.body)
}

type shellReader struct{ *workspace }

func (r shellReader) ask(t *testing.T, s adviceScene) (answer, advice string) {
	t.Helper()
	if s.command != "" {
		answer = r.sh(t, s.command)
	}
	if howto.Commands(answer) != answer {
		t.Errorf("%s names a call: %s", s.command, answer)
	}
	return answer, howto.Commands(s.text())
}

func (r shellReader) follow(t *testing.T, s adviceScene, advice string) (string, bool) {
	t.Helper()
	const body = `"$(cat SPEC.json)"`
	line := strings.NewReplacer("VALUE", body, "STATEMENT", body, "FILE", "SPEC.json").Replace(fillPlaceholders(strings.Trim(advice, `"`)))
	if strings.HasPrefix(advice, "--") {
		line = s.command + " " + advice + s.value + s.unit
	}
	answer := r.sh(t, "EDITOR='cp SPEC.json' "+line)
	return answer, !strings.Contains(answer, "[exit ")
}

// playScenes plays the scenes for each kind of reader, on a node of its own.
func playScenes(t *testing.T, scenes []adviceScene, prepare func(*testing.T) *workspace) {
	for _, kind := range []string{"call", "command"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			w := prepare(t)
			reader := map[string]adviceReader{"call": httpReader{w}, "command": shellReader{w}}[kind]
			for _, s := range scenes {
				s.play(t, w, reader)
			}
		})
	}
}

func (s adviceScene) play(t *testing.T, w *workspace, reader adviceReader) {
	t.Helper()
	w.file(t, "SPEC.json", []byte(s.body))
	if out := w.sh(t, s.setup); strings.Contains(out, "[exit ") {
		t.Fatalf("%s: %s", s.setup, out)
	}
	var answer, advice string
	testenv.Succeeds(t, "the answer advises "+s.text(), func() error {
		answer, advice = reader.ask(t, s)
		if s.call != "" && !s.unprovoked && !strings.Contains(answer, advice) {
			return fmt.Errorf("it is %s", answer)
		}
		return nil
	})
	want := regexp.MustCompile(s.want)
	answer, ok := reader.follow(t, s, advice)
	if !ok || s.check == "" && !want.MatchString(answer) {
		t.Errorf("%s answers %s\nwant %s", advice, answer, want)
	} else if s.check != "" {
		testenv.Succeeds(t, advice+" has its effect", func() error {
			if got := w.sh(t, s.check); !want.MatchString(got) {
				return fmt.Errorf("%s prints %s\nwant %s", s.check, got, want)
			}
			return nil
		})
	}
}

func TestFollowingAdvice(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	playScenes(t, slices.Concat(queryScenes, topicScenes, sqlScenes), func(t *testing.T) *workspace {
		node, connect := startWithKafka(t)
		openTransaction(t, connect(), "billing-1", "billing")
		return workspaceOf(t, node)
	})
}

func TestFollowingAdviceOnSources(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	playScenes(t, sourceScenes, func(t *testing.T) *workspace {
		database := testenv.StartPostgres(t, "wal_level=logical", "max_slot_wal_keep_size=1GB", "fsync=off")
		database.Query(t, "create table a (id int primary key); create table b (id int primary key); insert into a values (7)")
		w := workspaceOf(t, start(t, t.TempDir(), "--postgres=shop="+database.Address))
		w.env = append(w.env, "DATABASE="+database.Address)
		return w
	})
}

func TestFollowingAdviceInPsql(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Tool(t, "psql")
	port := strconv.Itoa(testenv.Ports(t, 1))
	w := workspaceOf(t, start(t, t.TempDir(), "--sql-port", port))
	psql := func(script string) string {
		w.file(t, "script.sql", []byte(script))
		return w.sh(t, "psql -XAt -h 127.0.0.1 -p "+port+" -f script.sql")
	}
	w.file(t, "FILE", []byte("0\n"))
	for _, c := range []struct{ setup, ask, advice, want string }{
		{`leat sql 'CREATE TABLE t (a int)'`, "COPY t FROM 'FILE'", `\\copy .*`, "COPY 1"},
		{createCommand(`{"name":"q","source":{"topic":"t"},"select":{"r":"1 % a"}}`), "TABLE q", `SELECT .*dead_letters.*?'q'`, "by zero"},
		{"", "SELECT message FROM leat_catalog.status", `SELECT .*dead_letters.*?'q'`, "by zero"},
		{`leat query pause q && leat produce t '{"a":1}'`, "TABLE q", `SELECT .*status.*?'q'`, "q|paused"},
	} {
		w.runExample(t, c.setup)
		answer := psql(c.ask)
		if got := psql(regexp.MustCompile(c.advice).FindString(answer)); !strings.Contains(got, c.want) {
			t.Errorf("%s answers %s\nand its advice %s", c.ask, answer, got)
		}
	}
}

func TestAllAdviceHasAScene(t *testing.T) {
	t.Parallel()
	scenes := slices.Concat(queryScenes, topicScenes, sqlScenes, sourceScenes)
	for _, row := range howto.Table() {
		if !slices.ContainsFunc(scenes, func(s adviceScene) bool { return s.advice == row.Call }) {
			t.Errorf("no scene follows %s", row.Call)
		}
	}
}

// TestDataIsNotTranslated stores a text that looks like advice, and reads it in rows and in messages.
func TestDataIsNotTranslated(t *testing.T) {
	t.Parallel()
	const text = "see " + howto.ListSources
	n := sqlNode{t, start(t, t.TempDir()).URL}
	n.sql("CREATE TABLE t (s text); INSERT INTO t VALUES ('" + text + "'); CREATE MATERIALIZED VIEW v AS SELECT s::int FROM t")
	for _, args := range [][]string{
		{"consume", "t"}, {"sql", "TABLE t"}, {"sql", "SELECT s::int FROM t"}, {"sql", "SELECT x /* " + text + " */ FROM t"},
		{"sql", "TABLE v"}, {"query", "results", "v"}, {"query", "dead-letters", "v"},
	} {
		got := leat(t, "", nil, append(args, "--server", n.url)...)
		if all := got.out + got.err; !strings.Contains(all, text) || strings.Contains(all, howto.Commands(text)) {
			t.Errorf("%q prints %s", args, all)
		}
	}
}
