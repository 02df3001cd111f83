package sql

import (
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltext"
)

// The grammar of Postgres lacks a few forms that Leat accepts. The parser gets the closest standard statement instead.
// That has the same length, so positions stay valid, and the reader finds the original words in the original text.

// extension is a form of a statement that the grammar lacks.
type extension uint8

const (
	noExtension extension = iota
	replaceMaterialized
	showCreate
)

// standardText returns the text for the parser.
func standardText(statement string) (string, extension) {
	const reach = 6 // EXPLAIN VERBOSE CREATE OR REPLACE MATERIALIZED
	var first [reach]sqltext.Token
	count := 0
	for t := range sqltext.Tokens(statement, 0) {
		first[count] = t
		if count++; count == reach || !first[0].Is("create", "show", "explain") {
			break
		}
	}
	if show := first[0]; show.Is("show") && first[1].Is("create") {
		return blank(statement[:show.Offset]+"DROP"+statement[show.End():], first[1]), showCreate
	}
	for i := 0; i+3 < count; i++ {
		if first[i].Is("create") && first[i+1].Is("or") && first[i+2].Is("replace") && first[i+3].Is("materialized") {
			return blank(statement, first[i+1], first[i+2]), replaceMaterialized
		}
	}
	return statement, noExtension
}

// blank replaces tokens by spaces.
func blank(text string, tokens ...sqltext.Token) string {
	for _, t := range tokens {
		text = text[:t.Offset] + strings.Repeat(" ", len(t.Text)) + text[t.End():]
	}
	return text
}

// parseExtended is like parseTree, and also accepts the extensions. Among them is NOT ENFORCED after UNIQUE and PRIMARY
// KEY, as other stream processors write it.
func parseExtended(statement string) (*ast.Node, extension, error) {
	const maxConstraints = 16 // each makes the parser start again
	text, form := standardText(statement)
	for attempt := 0; ; attempt++ {
		node, err := parseTree(text)
		refusal := sqlstate.As(err)
		if refusal == nil || attempt == maxConstraints || !strings.HasSuffix(refusal.Message, "marked NOT ENFORCED") {
			return node, form, err
		}
		var previous sqltext.Token
		for t := range sqltext.Tokens(text, max(refusal.Position-1, 0)) {
			if previous.Is("not") && t.Is("enforced") {
				text = blank(text, previous, t)
				break
			}
			previous = t
		}
	}
}
