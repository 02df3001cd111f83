package commands

import (
	"bufio"
	"errors"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// TestRecipes runs the commands of all recipes on one node, and checks that the spec and the SQL show the same rows.
func TestRecipes(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	pages, err := filepath.Glob(filepath.Join(manualPages, "recipes", "[a-z]*.md"))
	if err != nil || len(pages) < 7 {
		t.Fatalf("the recipes are %v, %v", pages, err)
	}
	pages = slices.DeleteFunc(pages, func(path string) bool { return programRecipes[filepath.Base(path)] != "" })
	testenv.Tool(t, "curl")
	w := newWorkspace(t)
	for _, path := range pages {
		t.Run(filepath.Base(path), func(t *testing.T) {
			page := readPage(t, filepath.Join("recipes", filepath.Base(path)))
			w.follow(t, page, func(b block) { t.Errorf("nothing checks this block:\n%s", b.text) })
			_, rest, _ := strings.Cut(page, "\n## Spec\n")
			spec, sql, _ := strings.Cut(rest, "\n## SQL\n")
			if rows := firstTable(spec); rows == "" || rows != firstTable(sql) {
				t.Errorf("the spec shows %q, and the SQL %q", rows, firstTable(sql))
			}
		})
	}
	w.awaitHealthyQueries(t)
}

// programRecipes has the first line that the programs of a recipe print, by its page.
var programRecipes = map[string]string{"worker.md": "sent to ada@example.com", "request-reply.md": "49"}

// TestProgramsOfRecipes runs each program on a node of its own, after the commands of its page.
func TestProgramsOfRecipes(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, want := range programRecipes {
		for language, command := range map[string][]string{"python": {"python3", "-"}, "js": {"node", "--input-type=module"}} {
			t.Run(name+" in "+language, func(t *testing.T) {
				w, source := newWorkspace(t), ""
				w.follow(t, readPage(t, "recipes/"+name), func(b block) {
					if b.language == language {
						source = strings.ReplaceAll(b.text, "http://localhost:1109", w.url)
					}
				})
				program := exec.CommandContext(nodetest.Deadline(t), testenv.Tool(t, command[0]), command[1:]...)
				program.Stdin, program.Stderr = strings.NewReader(source), t.Output()
				out, err := program.StdoutPipe()
				if err = errors.Join(err, program.Start()); err != nil {
					t.Fatal(err)
				}
				defer func() { _, _ = program.Process.Kill(), program.Wait() }()
				if line, err := bufio.NewReader(out).ReadString('\n'); line != want+"\n" {
					t.Fatalf("it prints %q, %v", line, err)
				}
				if name == "worker.md" {
					awaitFinishedMails(t, nodetest.Dial(t, w.url))
				}
			})
		}
	}
}

// awaitFinishedMails waits until the worker of the recipe has acknowledged one job, and given up the other.
func awaitFinishedMails(t *testing.T, c *nodetest.Client) {
	testenv.Eventually(t, "both jobs are finished", func() bool {
		letters, _ := c.Get(t.Context(), "/broker/topics/mails.senders.dead/records", nil)
		groups, err := c.Get(t.Context(), "/broker/topics/mails/groups", nil)
		return strings.Contains(string(letters), `"leat-reason":"no such address"`) && err == nil &&
			!regexp.MustCompile(`"lag":[1-9]`).Match(groups)
	})
}

var (
	csvOutput = regexp.MustCompile(`^\w+(,\w+)+\n`)
	runRows   = regexp.MustCompile(`"rows":\[\{(.*?)\}\]`)
	fieldName = regexp.MustCompile(`"(\w+)":`)
)

// firstTable returns the first rows that the commands of a section print, as CSV.
func firstTable(section string) string {
	blocks := blocksOf(section)
	first := slices.IndexFunc(blocks, func(b block) bool { return strings.HasPrefix(b.text, "$ ") })
	for _, e := range shownCalls(blocks[first].text) {
		if csvOutput.MatchString(e.output) {
			return strings.TrimSpace(e.output)
		}
		if m := runRows.FindStringSubmatch(e.output); m != nil {
			rows := strings.Split(m[1], "},{")
			header := strings.ReplaceAll(strings.Join(fieldName.FindAllString(rows[0], -1), ","), ":", "")
			return strings.ReplaceAll(header+"\n"+fieldName.ReplaceAllString(strings.Join(rows, "\n"), ""), `"`, "")
		}
	}
	return ""
}
