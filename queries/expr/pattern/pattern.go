// Package pattern searches texts for regular expressions, and bounds the work.
package pattern

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"leat/dataflow"
)

// Pattern is a regular expression of RE2 whose searches are counted as work before they run.
//
// A search takes up to (size of the program) x (length of the text) steps, and a search for all matches up to that
// times their number. If this bound is low, it is counted. Otherwise a dry run, which can be stopped, counts the actual
// steps first.
type Pattern struct {
	re       *regexp.Regexp
	program  *syntax.Prog
	literal  string        // the only string that matches, "" if there may be several
	prefix   string        // of every match
	first    rune          // of prefix
	anchored bool          // a match begins where the text does
	plain    *plainPattern // nil = of another form
	memory   sync.Pool
}

const (
	maxProgram  = 20_000  // instructions of a pattern
	cheapSearch = 1 << 18 // largest bound on the steps of a search that needs no dry run
	visitWork   = 16      // steps, in the sense of dataflow.MaxRowWork, for one instruction at one character
)

// Compile fails if the text is not in the syntax of package regexp, or the pattern is too large.
func Compile(text string) (*Pattern, error) {
	parsed, err := syntax.Parse(text, syntax.Perl)
	if err != nil {
		return nil, err
	}
	program, err := syntax.Compile(parsed.Simplify())
	if err != nil {
		return nil, err
	}
	if n := len(program.Inst); n > maxProgram {
		return nil, fmt.Errorf("the pattern is too complex: it compiles to %d instructions, more than %d", n, maxProgram)
	}
	re, err := regexp.Compile(text)
	if err != nil {
		return nil, err
	}
	p := &Pattern{re: re, program: program, anchored: program.StartCond()&syntax.EmptyBeginText != 0,
		plain: plainPatternOf(parsed)}
	var whole bool
	p.prefix, whole = re.LiteralPrefix()
	p.first, _ = utf8.DecodeRuneInString(p.prefix)
	if whole && !slices.ContainsFunc(program.Inst, func(i syntax.Inst) bool { return i.Op == syntax.InstEmptyWidth }) {
		p.literal = p.prefix
	}
	p.memory.New = func() any { return newPatternSearch(program) }
	return p, nil
}

// String returns the text of the pattern.
func (p *Pattern) String() string { return p.re.String() }

// Groups returns the number of groups in parentheses.
func (p *Pattern) Groups() int { return p.re.NumSubexp() }

// Replace replaces all matches in a text whose work Count has counted. template is that of package regexp.
func (p *Pattern) Replace(text, template string) string { return p.re.ReplaceAllString(text, template) }

// Matches reports whether a text has a match.
func (p *Pattern) Matches(b *dataflow.Batch, text string) (bool, error) {
	if p.literal != "" {
		return strings.Contains(text, p.literal), b.Spend(len(text))
	}
	if err := p.spend(b, text, 0); err != nil {
		return false, err
	}
	if p.plain != nil {
		_, found := p.plain.find(text, 0)
		return found, nil
	}
	return p.re.MatchString(text), nil
}

// Find returns the text of a group in the leftmost match.
func (p *Pattern) Find(b *dataflow.Batch, text string, group int) (part string, found bool, err error) {
	if group == 0 && p.literal != "" {
		return p.literal, strings.Contains(text, p.literal), b.Spend(len(text))
	}
	captures := 0
	if group > 0 {
		captures = p.re.NumSubexp()
	}
	if err := p.spend(b, text, captures); err != nil {
		return "", false, err
	}
	if p.plain != nil {
		part, found = p.plain.find(text, group)
		return part, found, nil
	}
	var at []int
	if group == 0 {
		at = p.re.FindStringIndex(text)
	} else {
		at = p.re.FindStringSubmatchIndex(text)
	}
	if at == nil || at[2*group] < 0 {
		return "", false, nil
	}
	return text[at[2*group]:at[2*group+1]], true, nil
}

// Count counts the matches that do not overlap, from left to right.
func (p *Pattern) Count(b *dataflow.Batch, text string) (n int64, err error) {
	if p.literal != "" {
		return int64(strings.Count(text, p.literal)), b.Spend(len(text))
	}
	if err := p.spendAll(b, text); err != nil {
		return 0, err
	}
	p.re.ReplaceAllStringFunc(text, func(string) string { // keeps no list of the matches
		n++
		return ""
	})
	return n, nil
}

// spend counts the work of one search of a text. captures is the number of groups that are
// tracked besides the match itself.
func (p *Pattern) spend(b *dataflow.Batch, text string, captures int) error {
	weight := visitWork + 2*captures
	if most := len(p.program.Inst) * (len(text) + 1); most <= cheapSearch {
		return b.Spend(most * weight)
	}
	s := p.newSearch(b, weight)
	defer p.release(s)
	_, _, err := s.run(p, text, 0)
	return err
}

// spendAll counts the work of a search for all matches that do not overlap.
func (p *Pattern) spendAll(b *dataflow.Batch, text string) error {
	once := len(p.program.Inst) * (len(text) + 1)
	if most := once * (len(text) + 1); most <= cheapSearch {
		return b.Spend(most * visitWork)
	}
	s := p.newSearch(b, visitWork)
	defer p.release(s)
	for at := 0; at <= len(text); {
		// Each search first clears a table.
		if err := b.Spend(min(once, cheapSearch) / 64); err != nil {
			return err
		}
		end, found, err := s.run(p, text, at)
		if err != nil || !found {
			return err
		}
		_, width := utf8.DecodeRuneInString(text[at:])
		at = max(end, at+max(width, 1))
	}
	return nil
}

func (p *Pattern) newSearch(b *dataflow.Batch, weight int) *patternSearch {
	s, _ := p.memory.Get().(*patternSearch)
	s.batch, s.weight = b, weight
	return s
}

func (p *Pattern) release(s *patternSearch) {
	s.batch = nil
	p.memory.Put(s)
}

// patternSearch is a dry run of a search: it does the steps of regexp's general algorithm, and
// keeps only the end of the match.
type patternSearch struct {
	program   *syntax.Prog
	now, next threads
	batch     *dataflow.Batch
	weight    int
	visits    int // not yet passed to Batch.Spend
}

// threads is a set of instructions in order of priority.
type threads struct {
	list  []uint32
	index []uint32 // by instruction: its index in list, if it is in the set
}

func newPatternSearch(program *syntax.Prog) *patternSearch {
	n := len(program.Inst)
	return &patternSearch{program: program, now: threads{index: make([]uint32, n)},
		next: threads{index: make([]uint32, n)}}
}

func (t *threads) has(pc uint32) bool {
	i := t.index[pc]
	return int(i) < len(t.list) && t.list[i] == pc
}

// run finds the end of the leftmost match that begins at from or later.
func (s *patternSearch) run(p *Pattern, text string, from int) (end int, found bool, err error) {
	s.now.list, s.visits = s.now.list[:0], 0
	before, _ := utf8.DecodeLastRuneInString(text[:from])
	if from == 0 {
		before = -1
	}
	for at := from; ; {
		if len(s.now.list) == 0 {
			if found || p.anchored && at > 0 {
				break
			}
			// Like regexp: it searches for the prefix only if the prefix cannot begin here.
			if next, _ := utf8.DecodeRuneInString(text[at:]); p.prefix != "" && next != p.first {
				skipped := strings.Index(text[at:], p.prefix)
				if skipped < 0 {
					return 0, false, s.spend(len(text) - at)
				}
				at += skipped
				s.visits += skipped/s.weight + 1
				before, _ = utf8.DecodeLastRuneInString(text[:at])
			}
		}
		r, width := rune(-1), 0
		if at < len(text) {
			r, width = utf8.DecodeRuneInString(text[at:])
		}
		if !found {
			s.add(&s.now, uint32(s.program.Start), syntax.EmptyOpContext(before, r))
		}
		after := rune(-1)
		if at+width < len(text) {
			after, _ = utf8.DecodeRuneInString(text[at+width:])
		}
		if s.step(r, syntax.EmptyOpContext(r, after)) {
			end, found = at, true
		}
		if s.visits >= stepsBetween {
			if err := s.spend(0); err != nil {
				return 0, false, err
			}
		}
		if width == 0 {
			break
		}
		before, at = r, at+width
	}
	return end, found, s.spend(0)
}

// stepsBetween is how many instructions are visited between two calls of Batch.Spend.
const stepsBetween = 1 << 12

// spend passes the visits since the last call, and further steps, to Batch.Spend.
func (s *patternSearch) spend(further int) error {
	steps := s.visits*s.weight + further
	s.visits = 0
	return s.batch.Spend(steps)
}

// step advances the threads over the character r and reports whether one of them matched before
// it. Threads of lower priority are dropped then.
func (s *patternSearch) step(r rune, flags syntax.EmptyOp) (matched bool) {
	s.next.list = s.next.list[:0]
	for _, pc := range s.now.list {
		inst := &s.program.Inst[pc]
		switch inst.Op {
		case syntax.InstMatch:
			matched = true
		case syntax.InstRune, syntax.InstRune1, syntax.InstRuneAny, syntax.InstRuneAnyNotNL:
			if r >= 0 && inst.MatchRune(r) {
				s.add(&s.next, inst.Out, flags)
			}
		}
		s.visits++
		if matched {
			break
		}
	}
	s.now, s.next = s.next, s.now
	return matched
}

// add adds an instruction and those that follow it without reading a character.
func (s *patternSearch) add(to *threads, pc uint32, flags syntax.EmptyOp) {
	for !to.has(pc) {
		to.index[pc] = uint32(len(to.list))
		to.list = append(to.list, pc)
		s.visits++
		inst := &s.program.Inst[pc]
		switch inst.Op {
		case syntax.InstAlt, syntax.InstAltMatch:
			s.add(to, inst.Out, flags)
			pc = inst.Arg
		case syntax.InstEmptyWidth:
			if syntax.EmptyOp(inst.Arg)&^flags != 0 {
				return
			}
			pc = inst.Out
		case syntax.InstCapture, syntax.InstNop:
			pc = inst.Out
		default:
			return
		}
	}
}
