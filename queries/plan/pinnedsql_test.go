package plan

import (
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"

	"leat/codecs"
	"leat/internal/testenv"
	"leat/queries/spec/sqltable"
)

// TestPinnedStatements fails if the planner gives a statement another plan than it did with the same Revision. The
// state of a stored view may not fit that plan, so the change has to raise Revision.
//
// testdata/sql has 1,000 statements from the generator of tests/sql, further ones in written.sql, and a file with the
// checksums of their plans for each value of Choices.UnrankedComparisons. To see what has changed, run the test with -v
// at both commits and compare the output. LEAT_UPDATE=1 adds the checksums of new statements, and replaces the others
// only if Revision has been raised.
func TestPinnedStatements(t *testing.T) {
	t.Parallel()
	tables, statements := readPinnedTables(t), readPinnedStatements(t)
	header := fmt.Sprintf("revision-%d\n", Revision)
	for name, unranked := range map[string]bool{"ranked": false, "unranked": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			path := "testdata/sql/" + name + ".txt"
			text, err := os.ReadFile(path)
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				t.Fatal(err)
			}
			var sums []string
			if rest, ok := strings.CutPrefix(string(text), header); ok {
				sums = strings.Fields(rest)
			}
			update := os.Getenv("LEAT_UPDATE") != "" && len(sums) < len(statements)
			if len(sums) != len(statements) && !update {
				t.Fatalf("%s has %d of %d checksums for this revision: set LEAT_UPDATE=1", path, len(sums), len(statements))
			}
			for i, statement := range statements {
				if !update && i%testenv.Stride(10) != 0 {
					continue
				}
				description := describeStatement(t, tables.compile(t, unranked, statement))
				if testing.Verbose() {
					t.Logf("%s\n%s", statement, description)
				}
				sum := fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(description)))
				if i == len(sums) {
					sums = append(sums, sum)
				}
				if sum != sums[i] {
					t.Fatalf("statement %d has another plan, so raise plan.Revision: %s\n%s", i+1, statement, description)
				}
			}
			if update {
				if err := os.WriteFile(path, []byte(header+strings.Join(sums, "\n")+"\n"), 0o644); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

func readPinnedStatements(t *testing.T) (statements []string) {
	t.Helper()
	file, err := os.Open("testdata/sql/generated.sql.gz")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	unzipped, err := gzip.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	generated, errGenerated := io.ReadAll(unzipped)
	written, errWritten := os.ReadFile("testdata/sql/written.sql")
	if err := errors.Join(errGenerated, errWritten); err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(strings.Split(string(generated)+string(written), "\n"), func(line string) bool {
		return line == "" || strings.HasPrefix(line, "--")
	})
}

// pinnedTables has the tables that the pinned statements read, by their names.
type pinnedTables map[string]sqltable.Definition

func readPinnedTables(t *testing.T) (tables pinnedTables) {
	t.Helper()
	text, err := os.ReadFile("testdata/sql/tables.json")
	if err == nil {
		err = json.Unmarshal(text, &tables)
	}
	if err != nil {
		t.Fatal(err)
	}
	return tables
}

// compile plans a statement, or a spec with one, as that of a stored query. The sizes of the tables follow from its
// text, so that some joins are ordered by size and others by the rule for ties.
func (tables pinnedTables) compile(t *testing.T, unranked bool, statement string) *Plan {
	t.Helper()
	pins := &sqltable.Pins{Tables: map[string]*sqltable.Definition{}}
	for name, d := range tables {
		sizes := []int64{0, 10, 1000, 1000, 100_000}
		d.Rows = sizes[crc32.ChecksumIEEE([]byte(name+statement))%uint32(len(sizes))]
		pins.Tables[name] = &d
	}
	body := []byte(statement)
	if !strings.HasPrefix(statement, "{") {
		body = fmt.Appendf(nil, `{"name":"q","sql":%s}`, codecs.AppendJSONString(nil, statement))
	}
	names := Names{Topics: everyTopic{}, SQLTables: pins, Existing: true}
	names.Choices = Choices{OrderedJoins: true, UnrankedComparisons: unranked}
	p, _, problems := names.Compile(t.Context(), body)
	if p == nil {
		t.Fatalf("%s\nis refused: %s", statement, problems)
	}
	return p
}

// describeStatement returns what the checkpoints, the state and the results of a view depend on: the order of its
// sources, its steps with their expressions, the numbers and columns of its operators with state, the order in which
// joins store their rows, and the types and keys of its rows.
func describeStatement(t *testing.T, p *Plan) string {
	t.Helper()
	stateful, err := p.statefulNodes()
	if err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "sources %q\n", p.Topics())
	for _, s := range p.stages {
		for _, step := range s.steps {
			for _, n := range s.nodesOf(step) {
				detail, _ := json.Marshal(n.Detail)
				fmt.Fprintf(&b, "%s %s %q: %s %s\n", n.ID, n.Kind, n.Inputs, n.Text, detail)
			}
		}
	}
	for _, n := range stateful {
		fmt.Fprintf(&b, "state %d of %s: %q %q\n", n.Number, n.ID, n.Columns, n.Filters)
	}
	fmt.Fprintf(&b, "joins with ranks %q\n", joinsWithRanks(p))
	for _, c := range p.query.Statement.Columns {
		fmt.Fprintf(&b, "column %q %s\n", c.Member, c.Type)
	}
	describeRows(&b, p)
	return b.String()
}

// joinsWithRanks returns the IDs of the joins that get a joins.Comparison, and so store their rows in its order.
func joinsWithRanks(p *Plan) (ids []string) {
	for _, s := range p.stages {
		for _, j := range s.joins() {
			sideOf := func(column int) int {
				if s.join.columns[column].side == j.number+1 {
					return 1
				}
				return 0
			}
			if j.filter != nil && j.Type.Filters() && j.filter.Sides(sideOf) != nil {
				ids = append(ids, s.id(j.id()))
			}
		}
	}
	return ids
}
