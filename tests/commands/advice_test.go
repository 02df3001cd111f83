package commands

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// TestAdviceOnTimes checks that the warning or dead letter for an unreadable date suggests an expression, and that this
// expression gives the right time.
func TestAdviceOnTimes(t *testing.T) {
	t.Parallel()
	const day, noon = 1773532800000, 1773576000000 // 2026-03-15
	advice := regexp.MustCompile(`parse_time\((x|string\(x\)), '[^']*'\)|round\(.*?86400000\)`)
	for value, want := range map[string]int64{
		`46096`: day, `46096.5`: noon, `20527`: day, `20260315`: day, `"20260315"`: day, `20260315120000`: noon,
		`"15.03.2026"`: day, `"3/15/2026"`: day, `"15/3/26"`: day, `"15-Mar-26"`: day, `"15.03.2026 12:00"`: noon,
		`"3/15/2026, 12:00:00 PM"`: noon, `"15.3.2026 0:00"`: day,
	} {
		runWith := func(eventTime string) outcome {
			spec := writeFile(t, "q.json", fmt.Sprintf(`{"name":"q","source":{"topic":"t","event_time":%q,"time_zone":"UTC"},
				"window":{"tumbling":"1s"},"aggregate":{"n":"count()"}}`, eventTime))
			return leat(t, `{"x":`+value+"}\n", nil, "query", "run", spec, "--input", "-")
		}
		first := runWith("x")
		found := advice.FindAllString(first.err, -1)
		if found == nil {
			t.Errorf("%s: %s", value, first.err)
			continue
		}
		expression := found[len(found)-1] // that of a dead letter follows the warning
		if len(value) == len("yyyyMMddHHmmss") && strings.Contains(first.err, "with HHmmss in the format") {
			expression = strings.Replace(expression, "yyyyMMdd'", "yyyyMMddHHmmss'", 1)
		}
		if got := runWith(expression); !strings.Contains(got.out, fmt.Sprint(`"window_start":`, want)) || strings.Contains(got.err, "warning") {
			t.Errorf("%s with %s: %s%s", value, expression, got.out, got.err)
		}
	}
}

// TestAdviceOnFiles checks that every command that reads CSV refuses an ambiguous number, and accepts the flag
// that the error suggests.
func TestAdviceOnFiles(t *testing.T) {
	t.Parallel()
	env := map[string]string{"LEAT_SERVER": start(t, t.TempDir()).URL}
	table, spec := writeFile(t, "t.csv", "item;qty\nA;1.204\n"), writeFile(t, "q.json", `{"name":"q","source":{"topic":"t"}}`)
	for _, line := range [][]string{
		{"produce", "t", "-f", table}, {"produce", "t", "-f", table, "-o", "json"}, {"query", "run", spec, "--input", table},
		{"query", "test", spec, "--input", "t=" + table, "--update"},
	} {
		for advised, flags := range map[bool][]string{true: nil, false: {"--decimal", ","}} {
			got := leat(t, "", env, append(line, flags...)...)
			if (got.exit != exitOK) != advised || strings.Contains(got.out+got.err, "--decimal ,") != advised {
				t.Errorf("%s %s: %+v", line, flags, got)
			}
		}
	}
}

// TestAdviceOnKeys: a table with a primary key refuses a plain file, and both remedies in the message load it.
func TestAdviceOnKeys(t *testing.T) {
	t.Parallel()
	d := newCommandNode(t)
	d.do("", "sql", "CREATE TABLE docks (id int PRIMARY KEY)")
	refused := d.try(`{"id":17}`, "produce", "docks", "-f", "-")
	advice := regexp.MustCompile(`(?s)like (\S+) with (\S+).*'(COPY .*)'`).FindStringSubmatch(refused.err)
	if advice == nil {
		t.Fatalf("no advice: %+v", refused)
	}
	d.do(advice[1], "produce docks -f -", advice[2])
	d.do("id\n18\n", "sql", strings.Replace(advice[3], "NAME", "docks", 1))
	if got := d.do("", "sql -o csv", "TABLE docks ORDER BY id"); got.out != "id\n17\n18\n" {
		t.Errorf("the table has %q", got.out)
	}
}

// TestAdviceOnUnboundedGroups checks that the fields which the error suggests make the query produce rows, with either
// limit.
func TestAdviceOnUnboundedGroups(t *testing.T) {
	t.Parallel()
	n := sqlNode{t, start(t, t.TempDir()).URL}
	n.run("produce", "t", `{"k":"x"}`)
	const spec = `{"name":"q%d","source":{"topic":"t"},"group_by":["k"],"aggregate":{"n":"count()"}%s}`
	refused := leat(t, fmt.Sprintf(spec, 0, ""), nil, "query", "create", "-f", "-", "--server", n.url)
	members := regexp.MustCompile(`"\w+": "\w+"`).FindAllString(refused.err, -1)
	if len(members) != 2 {
		t.Fatalf("no advice: %+v", refused)
	}
	for i, limit := range members {
		n.request("POST", "/queries", fmt.Sprintf(spec, i, ","+limit))
		if got := n.sql(fmt.Sprint("SELECT n FROM q", i)); got.out != "n\n1\n" {
			t.Errorf("with %s: %+v", limit, got)
		}
	}
}

// TestAdviceOnUploads: the parameters that the warnings of an upload name can be appended to its URL as they are.
func TestAdviceOnUploads(t *testing.T) {
	t.Parallel()
	n := sqlNode{t, start(t, t.TempDir()).URL}
	file := "a,b,c\n" + strings.Repeat("1,2,3\n", 20) + "#none,not known,R&D\n"
	answer := n.request("POST", "/broker/topics/first/produce-ndjson?file=t.csv", file)
	advice := regexp.MustCompile(`null=[^ "]+`).FindAllString(answer, -1)
	second := n.request("POST", "/broker/topics/t/produce-ndjson?file=t.csv&"+strings.Join(advice, "&"), file)
	if len(advice) != 3 || !strings.Contains(n.run("consume", "t").out, `{"a":null,"b":null,"c":null}`) {
		t.Errorf("the answers are %s\nand %s", answer, second)
	}
}
