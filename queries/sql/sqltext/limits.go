package sqltext

import (
	"strings"
	"unicode/utf8"

	"leat/queries/sql/sqlstate"
)

const (
	// maxNesting limits the nesting depth of parentheses, brackets and CASE.
	maxNesting = 200
	// maxHeight limits the height of the syntax tree, in tokens, and so the recursion depth of all later phases.
	maxHeight = 2500
	// maxRework limits the number of tokens that the parser reads again after backtracking.
	maxRework = 500_000
	// Each time the parser backtracks, it also counts the characters up to that position. Counting bytesPerToken of them
	// takes as long as parsing one token.
	bytesPerToken = 128
)

// Check rejects a statement that must not reach the parser: one that is not valid UTF-8, is too complex, or has foreign
// syntax that the parser would misread. It takes linear time.
func Check(statement string) error {
	for at, r := range statement {
		if r == 0 || r == utf8.RuneError && !strings.HasPrefix(statement[at:], "\ufffd") {
			return sqlstate.At(sqlstate.Errorf(sqlstate.CharacterNotInRepertoire,
				`invalid byte sequence for encoding "UTF8": 0x%02x`, statement[at]).WithHint("Send the text as UTF-8."), at)
		}
	}
	g := gauge{levels: append(make([]level, 0, 8), level{passes: 1})}
	var recent [3]Token // the newest first
	for t := range Tokens(statement, 0) {
		recent = [3]Token{t, recent[0], recent[1]}
		if err := misread(recent); err != nil {
			return err
		}
		g.add(t, recent[1])
		if err := g.exceeded(); err != nil {
			return sqlstate.At(err, t.Offset)
		}
	}
	return nil
}

// gauge computes upper bounds for the height of a syntax tree and for the work of the parser.
type gauge struct {
	levels []level
	opened int // how many of the last tokens were opening parentheses
	rework int
}

// level is the statement, or a parenthesis, bracket or CASE that is still open.
type level struct {
	isCase  bool
	between bool // the next AND belongs to BETWEEN
	passes  int  // how often the parser may read a token
	// Commas, AND, OR and WHEN separate items, which are siblings in the tree.
	chain   int // tokens of the current item
	inner   int // height of the highest level within the current item
	earlier int // height of the highest earlier item
	joined  int // joins and set operations, which are above all items
}

func (l *level) height() int { return l.joined + max(l.earlier, l.chain+l.inner) }

func (g *gauge) top() *level { return &g.levels[len(g.levels)-1] }

func (g *gauge) add(t, previous Token) {
	l, opened := g.top(), g.opened
	g.opened = 0
	g.rework += (l.passes - 1) * (1 + len(t.Text)/bytesPerToken)
	l.chain++
	switch {
	case isLetter(t.Text[0]) && previous.Is(".", "as"): // a name, even if it is spelled like a keyword
	case t.Is("(", "[", "case"):
		g.levels = append(g.levels, level{isCase: t.Is("case"), passes: l.passes})
		if t.Text == "(" {
			g.opened = opened + 1
		}
		if previous.Is("substring", "overlay", "json_object") { // each has two syntaxes, which are tried in turn
			g.attempt(g.top(), 2, t)
		}
	case t.Is(")", "]"):
		for g.top().isCase {
			g.close()
		}
		g.close()
	case t.Is("end") && l.isCase:
		g.close()
	case t.Is("select", "values", "with", "table"):
		// Each of the parentheses before it is first tried as the start of a subquery.
		for i := range opened {
			g.attempt(&g.levels[len(g.levels)-opened+i], i+1, t)
		}
	case t.Is("between") || t.Is("and") && l.between:
		l.between = t.Is("between")
	case t.Is(",", "and", "or", "when"):
		l.endItem()
	case t.Is("union", "intersect", "except", "join"):
		l.endItem()
		l.joined += 2
	}
}

func (l *level) endItem() { l.earlier, l.chain, l.inner = max(l.earlier, l.chain+l.inner), 0, 0 }

// attempt records that the parser may read level l up to n times whenever it reaches it, because it backtracks at t.
func (g *gauge) attempt(l *level, n int, t Token) {
	g.rework += l.passes * (10 + t.Offset/bytesPerToken)
	l.passes *= n
}

func (g *gauge) close() {
	if len(g.levels) > 1 {
		height := g.top().height()
		g.levels = g.levels[:len(g.levels)-1]
		g.top().inner = max(g.top().inner, height)
	}
}

func (g *gauge) exceeded() *sqlstate.Error {
	switch {
	case len(g.levels) > maxNesting+1:
		return sqlstate.Errorf(sqlstate.StatementTooComplex, "the statement is nested more than %d levels deep", maxNesting).
			WithHint("Leave out parentheses that are not needed, or name subqueries with WITH.")
	case g.top().height() > maxHeight:
		return sqlstate.Errorf(sqlstate.StatementTooComplex, "the chain of operators, joins or set operations is too long").
			WithHint("Write a list instead, such as IN (…), VALUES or concat(…).")
	case g.rework > maxRework:
		return sqlstate.Errorf(sqlstate.StatementTooComplex, "the statement has too many nested subqueries or calls").
			WithHint("Name subqueries with WITH, and write substr() for substring().")
	}
	return nil
}
