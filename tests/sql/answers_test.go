package sql

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"leat/queries/sql/sqlstate"
)

const null = `\N`

// answer is the result of a SELECT, as the texts that Postgres prints. Types have no modifiers.
type answer struct {
	names, types []string
	rows         [][]string
}

var daysAndTime = regexp.MustCompile(`^(?:(-?\d+) days? ?)?(?:([-+]?\d+):(\d+):([\d.]+))?$`)

// canonical gives equal values the same text, because it is not defined which of them stands for a group.
func canonical(value, typeName string) string {
	switch {
	case typeName == "numeric" && strings.Contains(value, "."):
		return strings.TrimSuffix(strings.TrimRight(value, "0"), ".")
	case typeName == "double precision" && value == "-0":
		return "0"
	case typeName == "interval":
		if m := daysAndTime.FindStringSubmatch(value); m != nil {
			days, _ := strconv.ParseInt(m[1], 10, 64)
			if clock, err := time.ParseDuration(m[2] + "h" + m[3] + "m" + m[4] + "s"); err == nil || m[2] == "" {
				return fmt.Sprint(days*24*time.Hour.Microseconds()+clock.Microseconds(), " µs")
			}
		}
	}
	return value
}

func (a answer) canonicalRows(ordered bool) (rows [][]string) {
	for _, row := range a.rows {
		row = slices.Clone(row)
		for i := range row {
			row[i] = canonical(row[i], a.types[i])
		}
		rows = append(rows, row)
	}
	if !ordered {
		slices.SortFunc(rows, slices.Compare)
	}
	return rows
}

// sameRow allows floats the error of a sum in another order.
func (a answer) sameRow(x, y []string) bool {
	for i := range x {
		if x[i] == y[i] {
			continue
		}
		tolerance, isFloat := map[string]float64{"real": 1e-6, "double precision": 1e-13}[a.types[i]]
		f, errF := strconv.ParseFloat(x[i], 64)
		g, errG := strconv.ParseFloat(y[i], 64)
		if near := math.Abs(f/g-1) <= tolerance; !isFloat || errF != nil || errG != nil || !near {
			return false
		}
	}
	return true
}

// difference describes how Leat's answer differs from that of Postgres, or returns "".
func difference(got, want answer, ordered bool) string {
	if !slices.Equal(got.names, want.names) || !slices.Equal(got.types, want.types) {
		return fmt.Sprintf("other columns\nLeat:     %q %q\nPostgres: %q %q", got.names, got.types, want.names, want.types)
	}
	g, w := got.canonicalRows(ordered), want.canonicalRows(ordered)
	same := 0
	for same < min(len(g), len(w)) && want.sameRow(g[same], w[same]) {
		same++
	}
	if same == max(len(g), len(w)) {
		return ""
	}
	show := func(rows [][]string) string {
		text := fmt.Sprint(len(rows), " rows:")
		if same > 0 {
			text += " …"
		}
		for _, row := range rows[same:min(same+6, len(rows))] {
			text += " (" + commas(row) + ")"
		}
		return text
	}
	return "other rows\nLeat:     " + show(g) + "\nPostgres: " + show(w)
}

// outcome is what became of a statement. Of two outcomes, the greater one counts.
type outcome int

const (
	right outcome = iota
	undefined
	refused
	wrong
)

type verdict struct {
	outcome outcome
	reason  string
}

func (v *verdict) worsen(other verdict) {
	if other.outcome > v.outcome {
		*v = other
	}
}

// judgeError judges the error of a statement that Postgres accepts. A refusal is about a feature, a name or a limit.
// An error about the data, or an internal one, is a wrong answer.
func judgeError(err error) verdict {
	if err == nil {
		return verdict{}
	}
	if e := sqlstate.As(err); e != nil && slices.Contains([]string{"0A", "42", "53", "54", "57"}, e.Code[:2]) {
		return verdict{refused, e.Code + " " + e.Message}
	}
	return verdict{wrong, "an error\n" + err.Error()}
}

// tally counts verdicts. add is safe for concurrent use.
type tally struct {
	mutex    sync.Mutex
	counts   [wrong + 1]int
	refusals map[string][]string // the statements, by reason
}

var particulars = regexp.MustCompile(`"[^"]*"|\([^()]+\)`)

func (t *tally) add(v verdict, statement string) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	t.counts[v.outcome]++
	if v.outcome == refused {
		if t.refusals == nil {
			t.refusals = map[string][]string{}
		}
		reason := particulars.ReplaceAllString(v.reason, "…")
		t.refusals[reason] = append(t.refusals[reason], strings.Join(strings.Fields(statement), " "))
	}
}

// String has the counts, and the shortest statement for each reason of a refusal.
func (t *tally) String() string {
	text := fmt.Sprintf("%d right, %d refused, %d wrong", t.counts[right], t.counts[refused], t.counts[wrong])
	for _, reason := range slices.SortedFunc(maps.Keys(t.refusals), func(a, b string) int {
		return cmp.Or(len(t.refusals[b])-len(t.refusals[a]), strings.Compare(a, b))
	}) {
		shortest := slices.MinFunc(t.refusals[reason], func(a, b string) int { return len(a) - len(b) })
		text += fmt.Sprintf("\n%5d %s\n        %.500s", len(t.refusals[reason]), reason, shortest)
	}
	return text
}

func TestDifference(t *testing.T) {
	for _, c := range []struct {
		typeName, got, want string
		ordered, same       bool
	}{
		{"numeric", "1.50|2.0", "2|1.5", false, true},
		{"numeric", "1|2", "2|1", true, false},
		{"numeric", "10", "1", false, false},
		{"text", "1.0", "1", false, false},
		{"text", "a|a|b", "a|b|b", false, false},
		{"text", "a", "a|a", false, false},
		{"interval", "1 day -00:30:00", "23:30:00", false, true},
		{"interval", "1 day", "24:00:00.000001", false, false},
		{"double precision", "0.30000000000000004", "0.3", false, true},
		{"double precision", "NaN", "0.3", false, false},
		{"double precision", null, "0", false, false},
	} {
		parse := func(rows string) answer {
			return answer{types: []string{c.typeName}, rows: slices.Collect(slices.Chunk(strings.Split(rows, "|"), 1))}
		}
		if found := difference(parse(c.got), parse(c.want), c.ordered); c.same != (found == "") {
			t.Errorf("%+v: the difference is %q", c, found)
		}
	}
}
