package expr

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/expr-lang/expr/ast"
	"github.com/expr-lang/expr/conf"
	"github.com/expr-lang/expr/file"
	"github.com/expr-lang/expr/parser"
	"github.com/expr-lang/expr/parser/lexer"

	"leat/codecs"
)

// Parse parses and checks an expression. Of the syntax that expr-lang's parser accepts, only the parts that walker
// handles are allowed.
func Parse(text string, names Scope) (*Expr, error) { return parse(text, names, false) }

// ParseTimed is like Parse for a filter that may compare now() with times of the row. If it does, the result can only
// be compiled with Period.
func ParseTimed(text string, names Scope) (*Expr, error) { return parse(text, names, true) }

func parse(text string, names Scope, timed bool) (*Expr, error) {
	w, root, failure := newWalker(text, names)
	if failure != nil {
		return nil, failure
	}
	w.timed = timed
	e := w.walk(root)
	w.checkBounds(e)
	if w.failure == nil {
		if err := e.checkAny(ownType); err != nil {
			w.fail(root, "%v", err)
		}
	}
	if w.failure != nil {
		if strings.Contains(w.failure.message, "() is not available") {
			w.failure.message += nameHint(text)
			return nil, cmp.Or(sqlInstead(text), w.failure)
		}
		return nil, w.failure
	}
	return e, nil
}

// ParsePath parses the path of a field. As in expressions, a name may have several words, like
// Date Time.
func ParsePath(text string) (codecs.Path, error) {
	path, err := codecs.ParsePath(text)
	if err == nil {
		return path, nil
	}
	whole := codecs.MemberPath(text)
	if rewritten, _, failure := rewrite(text); failure == nil && rewritten == whole.String() {
		return whole, nil
	}
	if strings.TrimSpace(text) != "" && len(text) <= codecs.MaxPathBytes {
		err = fmt.Errorf("%w; if that is the name of one field, it is written %s", err, whole)
	}
	return path, err
}

// calledFunction returns the name and the arguments of a call of a plain function.
func calledFunction(n ast.Node) (name string, args []ast.Node, ok bool) {
	switch n := n.(type) {
	case *ast.CallNode:
		if callee, isName := n.Callee.(*ast.IdentifierNode); isName {
			return callee.Value, n.Arguments, true
		}
	case *ast.BuiltinNode:
		return n.Name, n.Arguments, true
	}
	return "", nil, false
}

func newWalker(text string, names Scope) (*walker, ast.Node, *parseError) {
	if len(text) > maxBytes {
		return nil, nil, &parseError{at: -1, message: fmt.Sprintf("the expression has more than %d bytes", maxBytes)}
	}
	if strings.TrimSpace(text) == "" {
		return nil, nil, &parseError{at: -1, message: "the expression is empty"}
	}
	written := text
	text, origin, failure := rewrite(text)
	if failure != nil {
		return nil, nil, failure
	}
	config := conf.CreateNew()
	config.MaxNodes = maxNodes
	for _, name := range aggregateNames {
		// Functions that are declared here are parsed as plain calls. The built-in sum, for example, would require a
		// closure.
		config.Functions[name] = nil
	}
	text, large := largeLiterals(text)
	tree, err := parser.ParseWithConfig(text, config)
	if err != nil && strings.Contains(text, "sum(") {
		// Only the built-in sum accepts an expression for the elements of an array.
		delete(config.Functions, "sum")
		if again, failed := parser.ParseWithConfig(text, config); failed == nil {
			tree, err = again, nil
		}
	}
	if err != nil {
		failure := &parseError{at: -1, message: err.Error()}
		if at, ok := errors.AsType[*file.Error](err); ok {
			failure = syntaxError(written, origin[min(at.From, len(origin)-1)], at.Message)
			failure.message += nameHint(written)
		}
		return nil, nil, cmp.Or(sqlInstead(written), failure)
	}
	return &walker{scope: names, origin: origin, large: large}, tree.Node, nil
}

// Strings returns the values of the string literals in a text, which need not be a valid expression.
func Strings(text string) (values []string) {
	for _, t := range tokenize([]rune(text)) {
		if t.kind != tokenText {
			continue
		}
		tree, err := parser.Parse(t.text)
		if err != nil {
			continue
		}
		if literal, is := tree.Node.(*ast.StringNode); is {
			values = append(values, literal.Value)
		}
	}
	return values
}

// largeLiterals finds integers beyond an int64, which the parser refuses, and replaces them by
// floats for it.
func largeLiterals(text string) (string, map[int]codecs.Value) {
	const most = len("9223372036854775807")
	digits, long := 0, false
	for i := range len(text) {
		digits++
		if text[i]-'0' > 9 {
			digits = 0
		}
		long = long || digits >= most
	}
	if !long {
		return text, nil
	}
	tokens, err := lexer.Lex(file.NewSource(text))
	if err != nil {
		return text, nil // the parser reports the error
	}
	runes, large := []rune(text), map[int]codecs.Value{}
	for _, token := range tokens {
		v, ok := codecs.ParseNumber(token.Value)
		if token.Is(lexer.Number) && ok && v.Kind >= codecs.Uint {
			large[token.From] = v
			runes[token.From+len(token.Value)-1] = '.'
		}
	}
	return string(runes), large
}
