package sql

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"leat/queries/sql/sqltext"
)

// This file edits the text of a view for ExplicitText. The parse tree has no end offsets, so tokens supply them.

// textEdit replaces the text up to the offset end. Edits do not overlap.
type textEdit struct {
	end  int
	text string
}

func (v *viewText) replace(start, end int, text string) {
	if v.edits == nil {
		v.edits = map[int]textEdit{}
	}
	v.edits[start] = textEdit{end, text}
}

func (v *viewText) edited() string {
	var b strings.Builder
	copied := 0
	for _, start := range slices.Sorted(maps.Keys(v.edits)) {
		b.WriteString(v.text[copied:start])
		b.WriteString(v.edits[start].text)
		copied = v.edits[start].end
	}
	return b.String() + v.text[copied:]
}

// replaceName replaces a column reference or a *, with its qualifiers.
func (v *viewText) replaceName(ref *ast.ColumnRef, text string) {
	start, end, left := int(ref.Location), 0, 2*len(ref.Fields)-1
	for t := range sqltext.Tokens(v.text, start) {
		end = t.End()
		left--
		if left == 0 {
			break
		}
	}
	v.replaceWords(start, end, text)
}

// replaceWords is like replace, and keeps the new text apart from its neighbours.
func (v *viewText) replaceWords(start, end int, text string) {
	const separators = " \t\r\n(),:" // SELECT*FROM needs spaces
	if !strings.Contains(separators, v.text[start-1:start]) {
		text = " " + text
	}
	if end < len(v.text) && !strings.Contains(separators, v.text[end:end+1]) {
		text += " "
	}
	v.replace(start, end, text)
}

// keywordBefore returns the last occurrence of a keyword before a place.
func (v *viewText) keywordBefore(at place, keyword string) (last sqltext.Token) {
	for t := range sqltext.Tokens(v.text[:at], 0) {
		if t.Is(keyword) {
			last = t
		}
	}
	return last
}

// replaceTableKeyword replaces the keyword of TABLE t. at is the place of t.
func (v *viewText) replaceTableKeyword(at place, text string) {
	t := v.keywordBefore(at, "table")
	v.replace(t.Offset, t.End(), text)
}

// replaceJoinCondition gives a join with USING or NATURAL another condition. at is the firstPlace of its right side.
func (v *viewText) replaceJoinCondition(at place, natural bool, condition string) {
	join := v.keywordBefore(at, "join")
	if natural {
		t := v.keywordBefore(at, "natural")
		v.replace(t.Offset, len(v.text)-len(strings.TrimLeft(v.text[t.End():], " ")), "")
		last, _ := v.scanTo(join.End(), ",", ";", "join", "natural", "inner", "left", "right", "full", "cross", "on", "using",
			"where", "group", "having", "window", "order", "limit", "offset", "fetch", "union", "intersect", "except")
		v.replace(last.End()-1, last.End(), v.text[last.End()-1:last.End()]+" "+condition)
		return
	}
	_, using := v.scanTo(join.End(), "using", "join")
	if !using.Is("using") {
		at.unsupported("an ambiguous USING after a nested join", "Define the view again, with ON.")
	}
	_, open := v.scanTo(using.End(), "(")
	_, closing := v.scanTo(open.End())
	v.replaceWords(using.Offset, closing.End(), condition)
}

// scanTo returns the first token from an offset on that is one of words outside of parentheses, or that closes an outer
// parenthesis. It also returns the token before that. found is zero at the end of the text.
func (v *viewText) scanTo(offset int, words ...string) (before, found sqltext.Token) {
	depth := 0
	for t := range sqltext.Tokens(v.text, offset) {
		switch {
		case depth == 0 && (t.Is(")") || t.Is(words...) && !before.Is(".")):
			return before, t
		case t.Is("("):
			depth++
		case t.Is(")"):
			depth--
		}
		before = t
	}
	return before, found
}

// firstPlace returns the lowest place within a node, or -1.
func firstPlace(n *ast.Node) place {
	first := place(-1)
	if v := n.GetRangeVar(); v != nil {
		return place(v.Location)
	}
	walk(reflect.ValueOf(n), func(node any) {
		located, ok := node.(interface{ GetLocation() int32 })
		if ok && located.GetLocation() > 0 && (first < 0 || place(located.GetLocation()) < first) {
			first = place(located.GetLocation())
		}
	})
	return first
}
