package commands

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"leat/client"
	"leat/internal/testenv"
	"leat/tests/nodetest"
)

var (
	savedFile   = regexp.MustCompile("(?i)save[^`]* as `([^`]+)`")
	usesTime    = regexp.MustCompile(`"(event_time|window|ttl)"|(tumble|hop|session|as_of)\(|PRECEDING`)
	manualPages = filepath.Join("..", "..", "docs")
)

// block is a fenced block of a page, with the text before it.
type block struct{ before, language, text string }

func blocksOf(page string) (blocks []block) {
	parts := strings.Split(page, "```")
	for i := 1; i < len(parts); i += 2 {
		language, text, _ := strings.Cut(parts[i], "\n")
		blocks = append(blocks, block{parts[i-1], language, text})
	}
	return blocks
}

func readPage(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(manualPages, path))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// asClone links the program and the examples into the workspace, so that it looks like a clone after "make".
func (w *workspace) asClone(t *testing.T) {
	t.Helper()
	for name, target := range map[string]string{"leat": filepath.Join(pathDir(t, nodetest.Tested), "leat"), "examples": "../../examples"} {
		target, err := filepath.Abs(target)
		if err == nil {
			err = os.Symlink(target, filepath.Join(w.dir, name))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// tutorialRun follows the tutorial, in which the reader restarts the node with other flags.
type tutorialRun struct {
	*workspace
	test *testing.T // the node runs until this test ends
	data string
	node *nodetest.Node
	port string // for SQL, in place of the page's 5433
}

// restart replaces the node by one that is started with a command of the page.
func (l *tutorialRun) restart(command string) {
	l.node.Kill()
	l.node = start(l.test, l.data, strings.Fields(strings.TrimPrefix(command, "./leat serve"))...)
	l.url = l.node.URL
	l.env = append(l.env, "LEAT_SERVER="+l.url)
}

// TestReadmeAndTutorial follows README.md and then docs/tutorial.md on one node, and compares what the commands print.
func TestReadmeAndTutorial(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	data := t.TempDir()
	port := strconv.Itoa(testenv.Ports(t, 1))
	kafkaPort := strconv.Itoa(testenv.Ports(t, 1))
	node := start(t, data, "--sql-port", port, "--kafka-port", kafkaPort)
	l := &tutorialRun{workspaceOf(t, node), t, data, node, port}
	l.followReadme(t, kafkaPort)
	alone, rest, _ := strings.Cut(readPage(t, "tutorial.md"), "\n## Follow a table of Postgres\n")
	withPostgres, withPsql, found := strings.Cut(rest, "\n## Ask with psql\n")
	if !found {
		t.Fatal("the tutorial lacks the part about Postgres or about psql")
	}
	if files, commands := l.follow(t, alone, nil); files < 3 || commands < 10 {
		t.Errorf("only %d files and %d commands", files, commands)
	}
	l.awaitHealthyQueries(t)
	t.Run("Postgres", func(t *testing.T) { l.followPostgres(t, withPostgres) })
	t.Run("psql", func(t *testing.T) { l.followPsql(t, withPsql) })
}

func (l *tutorialRun) followPostgres(t *testing.T, page string) {
	database := testenv.StartPostgres(t, "wal_level=logical", "max_slot_wal_keep_size=1GB", "fsync=off")
	// The windows are shorter than on the page, so that the test does not wait ten seconds for the first one.
	page, cleanUp, _ := strings.Cut(strings.Replace(page, `"10s"`, `"1s"`, 1), "\n### Delete the source\n")
	places := strings.NewReplacer("postgres:///bikes", database.Address, "bikes/lake", filepath.Join(l.dir, "lake"), "5433", l.port)
	l.follow(t, page, func(b block) {
		if b.language == "sql" {
			database.Query(t, b.text)
		} else {
			l.restart(places.Replace(b.text))
		}
	})
	l.file(t, "all.json", []byte(`{"name":"all","source":{"topic":"t"},"select":{"station":"station"}}`))
	testenv.Succeeds(t, "a Parquet file has the rows", func() error {
		got := l.sh(t, `for f in lake/income/*.parquet; do leat query run all.json --input "$f"; done`)
		if !strings.Contains(got, `{"station":"quay"}`) {
			return fmt.Errorf("the files have\n%s", got)
		}
		return nil
	})
	l.awaitHealthyQueries(t)
	l.follow(t, cleanUp, nil)

	database.Query(t, "create table customers (id int primary key)")
	l.restart("./leat serve --sql-port " + l.port + " --postgres shop=" + database.Address)
	l.follow(t, readmeSection(t, "Postgres"), nil)
	l.runExample(t, "leat source delete shop")
}

func (l *tutorialRun) followPsql(t *testing.T, page string) {
	testenv.Tool(t, "psql")
	l.follow(t, strings.ReplaceAll(page, "5433", l.port), func(b block) {
		l.shows(t, strings.Replace(b.text, `\watch 1`, ";", 1), "INSERT 0 2")
	})
	l.shows(t, "leat sql 'SELECT DISTINCT station FROM available WHERE bikes > 0 ORDER BY 1' -o csv", "station\npark\nquay")
	l.awaitHealthyQueries(t)
}

// awaitHealthyQueries waits until the console would list no query under "Needs a hand".
func (w *workspace) awaitHealthyQueries(t *testing.T) {
	t.Helper()
	c := nodetest.Dial(t, w.url)
	testenv.Succeeds(t, "no query needs a hand", func() error {
		list, err := c.Queries().List(t.Context())
		for _, q := range list.Queries {
			if trouble := troubleOf(q); trouble != "" {
				return fmt.Errorf("query %s %s: %+v", q.Name, trouble, q)
			}
		}
		return err
	})
}

// troubleOf has the conditions of troublesOf in console/src/queries.ts, without their thresholds. So it also finds a
// partition that holds back the others before the node reports that, which takes a minute.
func troubleOf(q client.Query) string {
	switch {
	case q.State != "running" || q.Stale != nil || len(q.Waiting) > 0 || q.StateWarning != "":
		return "does not run freely"
	case q.Rows.Late > 0 || q.Rows.Dead > 0 || q.Rows.FailedPanes > 0:
		return "has left out rows"
	}
	for _, p := range q.Partitions {
		for _, other := range q.Partitions {
			behind := other.Watermark != nil && (p.Watermark == nil || *p.Watermark < *other.Watermark)
			if behind && p.Holds && !p.Idle && !p.FollowsLogTime && !q.Table && usesTime.Match(q.Spec) {
				return "waits for a partition of " + p.Topic
			}
		}
	}
	return ""
}

// follow saves the files that a page tells its reader to save, and runs the page's commands. It calls other, if not
// nil, for the remaining blocks, such as SQL. It returns the number of files and commands.
func (w *workspace) follow(t *testing.T, page string, other func(block)) (files, commands int) {
	t.Helper()
	for _, b := range blocksOf(page) {
		switch b.language {
		case "json", "proto":
			names := savedFile.FindAllStringSubmatch(b.before, -1)
			if len(names) == 0 {
				t.Fatalf("the page does not say where to save\n%s", b.text)
			}
			w.file(t, names[len(names)-1][1], []byte(b.text))
			files++
		case "console":
			commands += w.showsAll(t, b.text)
		default:
			if other != nil {
				other(b)
			}
		}
	}
	return files, commands
}
