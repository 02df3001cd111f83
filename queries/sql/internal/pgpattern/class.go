package pgpattern

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"strconv"
	"strings"
	"unicode"
)

// namedClasses has the contents of brackets for package regexp. Letters are those of Unicode, as in a locale of UTF-8.
var namedClasses = map[string]string{
	"alpha": `\pL`, "alnum": `\pL\p{Nd}`, "word": `\pL\p{Nd}_`, "digit": `\d`, "upper": `\p{Lu}`,
	"space": `\t-\r \x{1680}\x{2000}-\x{2006}\x{2008}-\x{200a}\x{2028}\x{2029}\x{205f}\x{3000}`, "blank": ` \t`,
	"punct": `\pP\pS`, "graph": `\pL\pM\pN\pP\pS`, "print": `\pL\pM\pN\pP\pS\p{Zs}`, "cntrl": `\p{Cc}`,
	"lower": `\p{Ll}`, "xdigit": `[:xdigit:]`, "ascii": `[:ascii:]`,
}

var (
	classEscapes = map[rune]string{
		'd': `\d`, 'D': `\D`, 's': namedClasses["space"], 'w': namedClasses["word"],
		'S': `\0-\x08\x0e-\x1f!-\x{167f}\x{1681}-\x{1fff}\x{2007}\x{200b}-\x{2027}\x{202a}-\x{205e}\x{2060}-\x{2fff}` +
			`\x{3001}-\x{10ffff}`,
		'W': `\pM\pS\pZ\pC\p{Nl}\p{No}\p{Pd}\p{Ps}\p{Pe}\p{Pi}\p{Pf}\p{Po}\x{203f}-\x{2054}\x{fe33}-\x{fe4f}\x{ff3f}`,
	}
	characterEscapes = map[rune]rune{
		'a': '\a', 'b': '\b', 'B': '\\', 'e': 0x1b, 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t', 'v': '\v',
	}
	codeEscape = regexp.MustCompile(`^(x[[:xdigit:]]+|u[[:xdigit:]]{4}|U[[:xdigit:]]{8}|0[0-7]{0,2})`)
)

func isWord(r rune) bool { return r == '_' || unicode.IsDigit(r) || unicode.IsLetter(r) }

// class reads an atom that matches one character, and returns it for package regexp.
func (p *parser) class() string {
	var content string
	switch {
	case p.withinLine && p.take("."):
		return `[^\n]`
	case p.take("."):
		return `[\s\S]`
	case p.take("[^"):
		content = "^" + p.members()
		if p.withinLine {
			content += `\n`
		}
	case p.take("["):
		content = p.members()
	default:
		var r rune
		if content, r = p.member(); r < 0 { // classes like \w have both cases
			return "[" + content + "]"
		}
	}
	if p.fold {
		return "(?i:[" + content + "])"
	}
	return "[" + content + "]"
}

// members reads the rest of a bracket expression.
func (p *parser) members() string {
	const mostRanged = 1 << 17 // later characters have no case
	var content strings.Builder
	atRange := func() bool { return strings.HasPrefix(p.rest, "-") && !strings.HasPrefix(p.rest, "-]") }
	for p.err == nil && (content.Len() == 0 || !p.take("]")) {
		text, from := p.member()
		if text == classEscapes['S'] {
			p.ranged += mostRanged
		}
		content.WriteString(text)
		if atRange() && p.take("-") {
			text, to := p.member()
			content.WriteString("-" + text)
			if from < 0 || to < from || atRange() {
				p.fail("invalid character range")
			}
			p.ranged += min(int(to-from), mostRanged)
		}
	}
	return content.String()
}

// member reads a character, or a class, for which r is -1.
func (p *parser) member() (text string, r rune) {
	switch {
	case p.rest == "":
		p.fail("brackets [] not balanced")
	case p.take("[."), p.take("[="):
		p.refuse("collating elements", "Write the character itself.")
	case p.take("[:"):
		if text, p.rest, _ = strings.Cut(p.rest, ":]"); namedClasses[text] == "" {
			p.fail("invalid character class")
		}
		return namedClasses[text], -1
	case !p.take(`\`):
		r = p.next()
	case p.rest != "" && classEscapes[rune(p.rest[0])] != "":
		return classEscapes[p.next()], -1
	default:
		r = p.escaped()
	}
	return fmt.Sprintf(`\x{%x}`, r), r
}

// escaped reads the character after a backslash.
func (p *parser) escaped() rune {
	if code := codeEscape.FindString(p.rest); code != "" && p.take(code) {
		if code[0] != '0' {
			code = "0x" + code[1:]
		}
		if r, err := strconv.ParseInt(code, 0, 32); err == nil && r <= unicode.MaxRune {
			return rune(r)
		}
	} else if p.rest != "" {
		switch r := p.next(); {
		case characterEscapes[r] != 0:
			return characterEscapes[r]
		case r == 'c' && p.rest != "":
			return p.next() % ' '
		case '1' <= r && r <= '9':
			p.refuse("back references", "Compare the groups that regexp_match returns.")
		case r > unicode.MaxASCII || !unicode.IsLetter(r):
			return r
		}
	}
	p.fail(`invalid escape \ sequence`)
	return 0
}

// characters is the set that an atom matches.
type characters struct {
	ascii [unicode.MaxASCII + 1]bool
	inst  syntax.Inst
}

// newCharacters takes a result of parser.class.
func newCharacters(class string) *characters {
	c := &characters{}
	if parsed, err := syntax.Parse(class, syntax.Perl); err == nil {
		program, _ := syntax.Compile(parsed) // it never fails
		c.inst = program.Inst[program.Start]
	}
	for r := range c.ascii {
		c.ascii[r] = c.inst.MatchRune(rune(r))
	}
	return c
}

func (c *characters) has(r rune) bool {
	if r <= unicode.MaxASCII {
		return c.ascii[r]
	}
	return c.inst.MatchRune(r)
}
