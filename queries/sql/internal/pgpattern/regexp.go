package pgpattern

import (
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"leat/codecs"
	"leat/dataflow"
	"leat/queries/expr/pattern"
	"leat/queries/sql/sqlstate"
)

// Regexp is a regular expression of Postgres. It is safe for concurrent use.
//
// RE2 agrees with Postgres on whether a text matches, but chooses another match for patterns like a|ab. So it only
// answers where both are known to agree, and an automaton with the rules of Postgres does the rest.
type Regexp struct {
	Groups int  // the number of capturing parentheses
	Global bool // it has the flag g

	parsed     *node
	work       int // about the steps that build takes
	built      sync.Once
	root       *fragment
	runs       sync.Pool
	re2        *pattern.Pattern // nil if RE2 lacks something
	literal    string           // the only text that matches; "" if there may be others
	sameGroups bool             // re2 finds the same match and groups
}

// Span has the bounds of a group in bytes. They are -1 if the group has no part in the match.
type Span struct{ Begin, End int }

// Match has the span of the whole match, and then those of the groups.
type Match []Span

// In returns the part of a text, or null.
func (s Span) In(text string) codecs.Value {
	if s.Begin < 0 {
		return codecs.NullValue()
	}
	return codecs.StringValue(text[s.Begin:s.End])
}

// Compile reads a pattern with the flags of functions like regexp_replace.
func Compile(text, flags string) (*Regexp, error) {
	p := &parser{rest: text}
	if !p.setOptions(strings.ReplaceAll(flags, "g", "")) {
		return nil, sqlstate.Errorf(sqlstate.InvalidParameterValue, "invalid regular expression option in %s",
			codecs.Excerpt(flags))
	}
	if len(text) > maxBytes {
		return nil, errTooComplex
	}
	parsed := p.pattern()
	if p.err != nil {
		return nil, p.err
	}
	if parsed.below >= maxNodes {
		return nil, errTooComplex
	}
	const nodeWork, classWork, caseWork = 1 << 11, 1 << 14, 1 << 6
	re := &Regexp{Groups: p.groups, Global: strings.Contains(flags, "g"), parsed: parsed,
		work: nodeWork*parsed.below + classWork*strings.Count(parsed.re2, `\p`)}
	if p.fold { // package regexp looks up the cases of each character
		re.work += caseWork * p.ranged
	} else if !p.expanded && regexp.QuoteMeta(text) == text {
		re.literal = text
	}
	return re, nil
}

var errTooComplex = sqlstate.Errorf(sqlstate.InvalidRegularExpression, "regular expression is too complex").
	WithHint("A pattern has at most %d bytes, and %d parts once its counts are multiplied out.", maxBytes, maxNodes)

// prepare builds the automata at the first search. They may be far larger than the pattern, so this counts as work of
// the row. It does so for each row, because a result must not depend on the rows before it.
func (re *Regexp) prepare(b *dataflow.Batch) error {
	err := b.Spend(re.work)
	if err == nil {
		re.built.Do(re.build)
	}
	return err
}

func (re *Regexp) build() {
	a := &automaton{classes: map[string]*characters{}}
	re.root = a.build(re.parsed)
	re.runs.New = func() any {
		return &run{automaton: a, seen: make([]int, len(a.states)), match: make(Match, 1+re.Groups)}
	}
	re.re2, _ = pattern.Compile(re.parsed.re2)
	re.sameGroups = re.re2 != nil && re.parsed.isOrderly()
}

// isOrderly reports whether each part of a pattern tries its longer matches first, and can end no earlier if it begins
// later. The first match that RE2 finds then has every part end as late as possible, as that of Postgres does.
func (n *node) isOrderly() bool {
	switch n.op {
	case repetition:
		return n.prefers != shortest && n.parts[0].op == character
	case choice:
		var widths []int
		for _, branch := range slices.Backward(n.parts) {
			width := 0
			for _, part := range branch.parts {
				if part.op == character {
					width++
				} else if part.op != constraint {
					return false
				}
			}
			widths = append(widths, width)
		}
		return slices.IsSorted(widths) && widths[len(widths)-1] <= widths[0]+1
	}
	return !slices.ContainsFunc(n.parts, func(part *node) bool { return !part.isOrderly() })
}

// Matches reports whether a part of a text matches.
func (re *Regexp) Matches(b *dataflow.Batch, text string) (bool, error) {
	if err := re.prepare(b); err != nil {
		return false, err
	}
	if re.re2 != nil {
		return re.re2.Matches(b, text)
	}
	v, err := re.Find(b, text, 0)
	return !v.IsNull(), err
}

// Find returns a group of the first match, or null. Group 0 is the whole match.
func (re *Regexp) Find(b *dataflow.Batch, text string, group int) (v codecs.Value, err error) {
	if err := re.prepare(b); err != nil {
		return v, err
	}
	if re.sameGroups {
		part, found, err := re.re2.Find(b, text, group)
		if !found {
			return codecs.NullValue(), err
		}
		return codecs.StringValue(part), err
	}
	v = codecs.NullValue()
	err = re.Each(b, text, 0, group > 0, func(m Match) bool {
		v = m[group].In(text)
		return false
	})
	return v, err
}

func (re *Regexp) search(r *run, from int) (begin, end int) {
	if re.literal == "" {
		return r.search(re.root, from)
	}
	skipped, _, found := strings.Cut(r.text[from:], re.literal)
	r.err = r.batch.Spend(visitWork + len(skipped))
	if !found {
		return -1, -1
	}
	return from + len(skipped), from + len(skipped) + len(re.literal)
}

// Each calls visit for the matches from a byte offset on, until it returns false. A match is only valid during the
// call, and only has its groups if they are asked for.
func (re *Regexp) Each(b *dataflow.Batch, text string, from int, groups bool, visit func(Match) bool) error {
	if err := re.prepare(b); err != nil {
		return err
	}
	r := re.runs.Get().(*run)
	r.batch, r.text, r.err, r.visits = b, text, nil, 0
	defer func() {
		r.batch, r.text = nil, ""
		re.runs.Put(r)
	}()
	for m := r.match; from <= len(text); {
		begin, end := re.search(r, from)
		if begin < 0 {
			break
		}
		for i := range m {
			m[i] = Span{-1, -1}
		}
		m[0], r.visits = (Span{begin, end}), r.visits+len(m)
		if groups {
			r.divide(re.root, begin, end, m)
		}
		if r.err != nil || !visit(m) {
			break
		}
		from = end
		if begin == end {
			_, size := utf8.DecodeRuneInString(text[end:])
			from += max(size, 1)
		}
	}
	return r.err
}
