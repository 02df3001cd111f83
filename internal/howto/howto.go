// Package howto has the HTTP calls that messages recommend, and translates them to commands and SQL statements.
//
// A message is often stored, or written by another node, before its reader is known. So it always has the call, as in
//
//	"run " + howto.ResumeQuery.For(name)
//
// HTTP sends the message as it is. The command line prints it through Commands, and a SQL session through Statements.
// Both leave quoted text alone, so a message has to quote whatever it repeats from a user.
package howto

import "strings"

// Call is an HTTP call as a message has it, with %s for each name.
type Call string

// Placeholder stands for a name that the user has to fill in.
const Placeholder = "NAME"

// For returns the call with its names. A name that would need escaping in a URL, in JSON or in a shell becomes
// Placeholder, so that advice is always safe to paste.
func (c Call) For(names ...string) string {
	text := string(c)
	for _, name := range names {
		if name == "" || nameLength(name) < len(name) {
			name = Placeholder
		}
		text = strings.Replace(text, "%s", name, 1)
	}
	return text
}

// Commands returns a message with commands and flags in place of its calls and parameters.
func Commands(message string) string {
	return translate(message, func(t Translation) string { return t.Command })
}

// Statements returns a message with SQL statements in place of the calls that have one.
func Statements(message string) string {
	return translate(message, func(t Translation) string { return t.Statement })
}

// translate replaces each call outside of quotes by its form, unless that is empty.
func translate(message string, form func(Translation) string) string {
	var out strings.Builder
	table := Table()
	for at := 0; at < len(message); {
		length, replacement := 1, ""
		if at == 0 || strings.IndexByte(" \n([{:,=", message[at-1]) >= 0 {
			t, names, n := longestMatch(table, message[at:])
			length = max(1, n, quotedLength(message[at:]))
			replacement = Call(form(t)).For(names...)
		}
		if replacement == "" {
			replacement = message[at : at+length]
		}
		out.WriteString(replacement)
		at += length
	}
	return out.String()
}

// longestMatch finds the call with which text begins. length is 0 if there is none.
func longestMatch(table []Translation, text string) (found Translation, names []string, length int) {
	for _, t := range table {
		if t.Call[0] != text[0] {
			continue
		}
		if matched, n := t.Call.match(text); n > length {
			found, names, length = t, matched, n
		}
	}
	return found, names, length
}

// match returns the names and the length of the call if text begins with it, and otherwise the length 0.
func (c Call) match(text string) (names []string, length int) {
	for literal := range strings.SplitSeq(string(c), "%s") {
		if length > 0 {
			n := nameLength(text[length:])
			if n == 0 {
				return nil, 0
			}
			names = append(names, text[length:length+n])
			length += n
		}
		if !strings.HasPrefix(text[length:], literal) {
			return nil, 0
		}
		length += len(literal)
	}
	return names, length
}

// nameLength returns the length of the name with which text begins.
func nameLength(text string) int {
	n := 0
	for n < len(text) && (isWordByte(text[n]) || n > 0 && (text[n] == '.' || text[n] == '-')) {
		n++
	}
	return n
}

// quotedLength returns the length of the quoted string with which text begins, or 0. A quote before a word opens
// another string: this one has then been truncated.
func quotedLength(text string) int {
	quote := text[0]
	if quote != '"' && quote != '\'' {
		return 0
	}
	for i := 1; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case quote:
			if i+1 < len(text) && isWordByte(text[i+1]) {
				return 0
			}
			return i + 1
		}
	}
	return 0
}

func isWordByte(b byte) bool {
	return b >= 'a' && b <= 'z' || b >= 'A' && b <= 'Z' || b >= '0' && b <= '9' || b == '_'
}
