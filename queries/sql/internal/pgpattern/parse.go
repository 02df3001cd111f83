package pgpattern

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"leat/internal/lists"
	"leat/queries/sql/sqlstate"
)

// operation is the kind of a node.
type operation uint8

const (
	sequence operation = iota
	character
	constraint
	choice
	repetition
	capture
)

// preference says whether a part of a pattern takes as much as it can or as little. A part without a choice has none.
type preference uint8

const (
	longest preference = 1 << iota
	shortest
)

// The limits of a regular expression.
const (
	maxBytes  = 8 << 10
	maxDepth  = 100
	maxRepeat = 255
	maxNodes  = 20_000 // where a part counts for each round of a repetition
	unbounded = -1
)

// node is a part of a regular expression.
type node struct {
	op          operation
	parts       []*node
	re2         string // the same in the syntax of package regexp, except for the constraints on words, which it lacks
	least, most int    // repetition
	group       int    // capture
	below       int    // about how many nodes its parts have, as maxNodes counts them
	prefers     preference
	within      preference // all that it and its parts have
	captures    bool       // it or one of its parts does
}

// combined completes a node that has parts. Without its own preference, it has that of the first part that has one.
func combined(n node) *node {
	n.within, n.captures = n.prefers, n.op == capture
	for _, part := range n.parts {
		n.prefers, n.within = cmp.Or(n.prefers, part.prefers), n.within|part.within
		n.captures = n.captures || part.captures
		n.below += 1 + part.below
	}
	rounds := max(n.most, 1)
	if n.most == unbounded {
		rounds = n.least + 1
	}
	n.below = min(n.below*rounds, maxNodes)
	return &n
}

// parser reads the advanced regular expressions of Postgres. After an error, it finds the end of the text.
type parser struct {
	rest   string
	groups int
	ranged int // about how many characters are in the ranges of brackets
	err    *sqlstate.Error

	fold        bool
	withinLine  bool // . and [^x] do not match a line feed
	lineAnchors bool // ^ and $ match next to a line feed
	expanded    bool // white space and comments are ignored
	literal     bool
}

func (p *parser) fail(problem string) {
	p.rest = ""
	p.err = cmp.Or(p.err, sqlstate.Errorf(sqlstate.InvalidRegularExpression, "invalid regular expression: %s", problem))
}

func (p *parser) refuse(what, hint string) {
	p.rest = ""
	p.err = cmp.Or(p.err, sqlstate.Errorf(sqlstate.FeatureNotSupported, "%s are not supported in regular expressions",
		what).WithHint("%s", hint))
}

func (p *parser) take(prefix string) (found bool) {
	p.rest, found = strings.CutPrefix(p.rest, prefix)
	return found
}

func (p *parser) next() rune {
	r, size := utf8.DecodeRuneInString(p.rest)
	p.rest = p.rest[size:]
	return r
}

// setOptions reports whether all letters are options.
func (p *parser) setOptions(letters string) bool {
	for _, c := range letters {
		switch c {
		case 'i', 'c':
			p.fold = c == 'i'
		case 'n', 'm', 'p', 'w', 's':
			p.withinLine, p.lineAnchors = c != 'w' && c != 's', c != 'p' && c != 's'
		case 'x', 't':
			p.expanded = c == 'x'
		case 'q':
			p.literal = true
		case 'b', 'e':
			p.refuse("the options b and e", "Write the pattern in the usual syntax.")
		default:
			return false
		}
	}
	return true
}

var embeddedOptions = regexp.MustCompile(`^\(\?([a-zA-Z]+)\)`)

func (p *parser) pattern() *node {
	if p.literal = p.literal || p.take("***="); !p.literal {
		p.take("***:")
		if found := embeddedOptions.FindStringSubmatch(p.rest); found != nil && p.take(found[0]) && !p.setOptions(found[1]) {
			p.fail("invalid embedded option")
		}
	}
	if p.literal {
		p.rest, p.expanded = regexp.QuoteMeta(p.rest), false
	}
	n := p.alternatives(0)
	if p.rest != "" {
		p.fail("parentheses () not balanced")
	}
	return n
}

func (p *parser) alternatives(depth int) *node {
	if depth > maxDepth {
		p.fail("regular expression is too complex")
	}
	var branches []*node
	for more := true; more; more = p.take("|") {
		var parts []*node
		for p.skipIgnored(); p.rest != "" && p.rest[0] != '|' && p.rest[0] != ')'; p.skipIgnored() {
			parts = append(parts, p.quantified(p.atom(depth)))
		}
		branches = append(branches, combined(node{op: sequence, parts: parts, re2: joined(parts, "")}))
	}
	if len(branches) == 1 {
		return branches[0]
	}
	return combined(node{op: choice, parts: branches, prefers: longest, re2: "(?:" + joined(branches, "|") + ")"})
}

func joined(parts []*node, separator string) string {
	return lists.Join(parts, separator, func(part *node) string { return part.re2 })
}

func (p *parser) skipIgnored() {
	for {
		if p.expanded {
			p.rest = strings.TrimLeft(p.rest, " \t\n\r\v\f")
		}
		switch {
		case p.take("(?#"):
			_, p.rest, _ = strings.Cut(p.rest, ")")
		case p.expanded && p.take("#"):
			_, p.rest, _ = strings.Cut(p.rest, "\n")
		default:
			return
		}
	}
}

// The constraints that ^ and $ stand for with the option n.
const lineBegins, lineEnds = "(?m:^)", "(?m:$)"

var constraints = [...][2]string{
	{"^", `\A`}, {"$", `\z`}, {`\A`, `\A`}, {`\Z`, `\z`}, {`\m`, `\m`}, {`\M`, `\M`}, {`\y`, `\y`}, {`\Y`, `\Y`},
	{"[[:<:]]", `\m`}, {"[[:>:]]", `\M`},
}

func (p *parser) atom(depth int) *node {
	switch {
	case p.lineAnchors && p.take("^"):
		return &node{op: constraint, re2: lineBegins}
	case p.lineAnchors && p.take("$"):
		return &node{op: constraint, re2: lineEnds}
	case strings.ContainsAny(p.rest[:1], "*+?"), p.atBound():
		p.fail("quantifier operand invalid")
	case p.take("(?="), p.take("(?!"), p.take("(?<="), p.take("(?<!"):
		p.refuse("lookahead and lookbehind", "Match the context too and take a group, or combine patterns with AND.")
	case p.take("(?:"):
		return p.enclosed(depth)
	case p.take("("):
		p.groups++
		group := p.groups
		inner := p.enclosed(depth)
		return combined(node{op: capture, group: group, parts: []*node{inner}, re2: "(" + inner.re2 + ")"})
	}
	for _, c := range constraints {
		if p.take(c[0]) {
			return &node{op: constraint, re2: c[1]}
		}
	}
	return &node{op: character, re2: p.class()}
}

func (p *parser) enclosed(depth int) *node {
	inner := p.alternatives(depth + 1)
	if !p.take(")") {
		p.fail("parentheses () not balanced")
	}
	return inner
}

func (p *parser) atBound() bool { return len(p.rest) > 1 && p.rest[0] == '{' && p.rest[1]-'0' <= 9 }

var bound = regexp.MustCompile(`^\{(\d+)(,?)(\d*)\}`)

func (p *parser) quantified(atom *node) *node {
	n := node{op: repetition, parts: []*node{atom}, most: unbounded, prefers: longest}
	p.skipIgnored()
	symbol := p.rest[:min(1, len(p.rest))]
	switch {
	case atom.op == constraint:
		return atom
	case p.take("*"):
	case p.take("+"):
		n.least = 1
	case p.take("?"):
		n.most = 1
	case p.atBound():
		symbol = p.bound(&n)
	default:
		return atom
	}
	if p.take("?") && n.prefers != 0 {
		n.prefers = shortest
	}
	n.re2 = "(?:" + atom.re2 + ")" + symbol
	if n.most == 0 {
		return &node{re2: n.re2}
	}
	return combined(n)
}

// bound reads {m}, {m,} or {m,n} into a repetition, and returns it without leading zeros.
func (p *parser) bound(n *node) string {
	found := bound.FindStringSubmatch(p.rest)
	if found != nil && p.take(found[0]) {
		n.least, _ = strconv.Atoi(found[1])
		if found[2] == "" {
			n.most, n.prefers = n.least, 0
		} else if found[3] != "" {
			n.most, _ = strconv.Atoi(found[3])
		}
	}
	if found == nil || max(n.least, n.most) > maxRepeat || n.most != unbounded && n.most < n.least {
		p.fail("invalid repetition count(s)")
	}
	if n.most == unbounded {
		return fmt.Sprintf("{%d,}", n.least)
	}
	return fmt.Sprintf("{%d,%d}", n.least, n.most)
}
