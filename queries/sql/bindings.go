package sql

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"leat/queries/sql/logical"
	"leat/queries/sql/sqlstate"
)

// A plain view is stored as text and bound at each use, when its tables may have other columns. So it also stores a
// Binding for each construct that such a change could resolve differently, and the binder follows these.
//
// Wherever a binding overrides the usual rules, the binder records an edit that makes the text say the same, and it
// fails if there is no such edit. So a view that works always has a text that would create it again.

// Binding is stored with a view.
type Binding = logical.Binding

// ResolveNames returns the bindings for a new view. columns is its column list.
func ResolveNames(text string, columns []string, o Options) ([]Binding, error) {
	v := &viewText{text: text, recording: &recording{columns: columns, fixesOperands: true}}
	err := v.bind(o)
	return v.recording.sorted(), err
}

// ExplicitText returns a SELECT that means, without bindings, what the text of a view means with them.
func ExplicitText(text string, bindings []Binding, o Options) (string, error) {
	v := &viewText{text: text, bindings: bindings}
	if err := v.bind(o); err != nil {
		return "", err
	}
	return v.edited(), nil
}

// CheckMeaning returns an error if a SELECT without bindings is valid with two catalogs, but a name or a position in it
// refers to different columns. columns is its column list.
func CheckMeaning(text string, columns []string, before, after Options) error {
	old := &viewText{text: text, recording: &recording{columns: columns}}
	if old.bind(before) != nil {
		return nil
	}
	return CheckBindings(text, old.recording.sorted(), after)
}

// CheckBindings returns an error if a SELECT is valid without its bindings, but then refers to other columns.
func CheckBindings(text string, bindings []Binding, o Options) error {
	kept, plain := &viewText{text: text, bindings: bindings}, &viewText{text: text}
	if bindings == nil {
		return nil
	}
	err := kept.bind(o)
	if err == nil && kept.overridden != "" {
		err = sqlstate.Errorf(sqlstate.AmbiguousColumn, "%s would refer to other columns than before", kept.overridden)
	}
	if err != nil && plain.bind(o) != nil {
		return nil
	}
	return err
}

// viewText is the state of binding the SELECT of one view. It is nil for other statements.
type viewText struct {
	text       string
	bindings   []Binding        // sorted by compareBindings
	recording  *recording       // nil unless the view is new
	edits      map[int]textEdit // by the offset at which they begin
	overridden string           // describes a construct whose meaning only its binding preserves
}

// recording collects the bindings of a new view.
type recording struct {
	columns       []string
	fixesOperands bool // rows and the operands of UNION, INTERSECT and EXCEPT keep their columns, but see starLayout
	positional    map[*ast.SelectStmt]positionalUse
	isTable       map[*ast.SubLink]bool // the first arguments of functions like tumble()
	found         map[bindingKey]Binding
}

type bindingKey struct {
	kind logical.BindingKind
	at   int
}

// positionalUse says which outputs of a SELECT are used by their position.
type positionalUse struct {
	count   int // of leading outputs, or allPositions
	aliases []string
}

const allPositions = maxOutputs + 1

func compareBindings(a, b Binding) int { return cmp.Or(a.At-b.At, cmp.Compare(a.Kind, b.Kind)) }

func (v *viewText) bind(o Options) error {
	s, err := ParseSelect(v.text)
	if err != nil {
		return err
	}
	if r := v.recording; r != nil {
		r.positional = map[*ast.SelectStmt]positionalUse{}
		r.isTable = map[*ast.SubLink]bool{}
		r.fix(s.node, len(r.columns), r.columns...)
		walk(reflect.ValueOf(s.node), r.notePositions)
	}
	o.stored = v
	_, err = Bind(s, o)
	return err
}

// reset discards the results of an earlier attempt to bind the text.
func (v *viewText) reset() {
	if v != nil {
		v.edits, v.overridden = nil, ""
	}
	if v.isNew() {
		v.recording.found = map[bindingKey]Binding{}
	}
}

func (v *viewText) isNew() bool { return v != nil && v.recording != nil }

// record adds a binding if the view is new.
func (v *viewText) record(b Binding) {
	if v.isNew() && b.At >= 0 {
		v.recording.found[bindingKey{b.Kind, b.At}] = b
	}
}

// binding returns a stored binding, or nil.
func (v *viewText) binding(kind logical.BindingKind, at place) *Binding {
	if v == nil {
		return nil
	}
	if i, found := slices.BinarySearchFunc(v.bindings, Binding{Kind: kind, At: int(at)}, compareBindings); found {
		return &v.bindings[i]
	}
	return nil
}

func (r *recording) sorted() []Binding {
	return slices.SortedFunc(maps.Values(r.found), compareBindings)
}

// fix notes that the first count outputs of s are used by position. s may be nil.
func (r *recording) fix(s *ast.SelectStmt, count int, aliases ...string) {
	use := r.positional[s]
	r.positional[s] = positionalUse{max(use.count, count), slices.Concat(use.aliases, aliases)}
}

// notePositions calls fix for the positions that a node of the parse tree uses. It has seen the node's parents.
func (r *recording) notePositions(node any) {
	switch n := node.(type) {
	case *ast.SubLink:
		if n.SubLinkType != ast.SubLinkType_EXISTS_SUBLINK && !r.isTable[n] {
			r.fix(n.Subselect.GetSelectStmt(), allPositions)
		}
	case *ast.RangeFunction:
		for _, f := range n.Functions {
			if args := f.GetList().Items[0].GetFuncCall().GetArgs(); len(args) > 1 {
				r.isTable[args[0].GetSubLink()] = true
			}
		}
	case *ast.RangeSubselect:
		r.fix(n.Subquery.GetSelectStmt(), len(n.Alias.GetColnames()), identifiers(n.Alias.GetColnames())...)
	case *ast.CommonTableExpr:
		r.fix(n.Ctequery.GetSelectStmt(), len(n.Aliascolnames), identifiers(n.Aliascolnames)...)
	case *ast.SelectStmt:
		r.fix(n, highestOrdinal(slices.Concat(n.SortClause, n.GroupClause, n.DistinctClause)))
		count := r.positional[n].count
		if r.fixesOperands && starLayout(n) == "" {
			count = allPositions
		}
		r.fix(n.Larg, count)
		r.fix(n.Rarg, count)
	}
}

// starLayout describes the table of a SELECT and the positions of its stars. It returns "" unless there is exactly one
// table, and all operands of a set operation agree. Such operands gain and lose the same columns.
func starLayout(s *ast.SelectStmt) string {
	if s.Larg != nil {
		if layout := starLayout(s.Rarg); layout != "" && layout == starLayout(s.Larg) {
			return layout
		}
		return ""
	}
	if len(s.FromClause) != 1 || s.FromClause[0].GetRangeVar() == nil || s.WithClause != nil || s.GroupClause != nil {
		return ""
	}
	var stars []int
	for i, target := range s.TargetList {
		path := target.GetResTarget().GetVal().GetColumnRef().GetFields()
		if len(path) > 0 && path[len(path)-1].GetAStar() != nil {
			stars = append(stars, i)
		}
	}
	table := s.FromClause[0].GetRangeVar()
	return fmt.Sprintf("%q.%q %v", table.Schemaname, table.Relname, stars)
}

// highestOrdinal returns the highest position of an output among elements of ORDER BY, GROUP BY or DISTINCT ON.
func highestOrdinal(list []*ast.Node) (highest int) {
	for _, n := range list {
		n = cmp.Or(n.GetSortBy().GetNode(), n)
		nested := slices.Concat(n.GetGroupingSet().GetContent(), n.GetRowExpr().GetArgs())
		highest = max(highest, int(n.GetAConst().GetIval().GetIval()), highestOrdinal(nested))
	}
	return highest
}
