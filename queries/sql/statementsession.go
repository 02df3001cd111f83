package sql

import (
	"slices"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"leat/queries/sql/copytext"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqltext"
	"leat/queries/sql/sqltype"
)

// ParseInSession is like Parse, and also returns the commands of this file. No data follows a COPY in the script.
func ParseInSession(script string) ([]Statement, error) {
	return parse(sqltext.SplitWithoutData(script), true)
}

// Set is SET or RESET.
type Set struct {
	Tag      string
	Settings []Setting // nil for RESET ALL
}

// Setting is one change of a setting.
type Setting struct {
	Name, Value string
	Reset       bool // to the value with which the session began
	Local       bool // until the transaction ends
}

// Show is SHOW. The name may be "all".
type Show struct{ Name string }

// Transaction is a statement that begins or ends a transaction, or that uses a savepoint.
type Transaction struct {
	Tag       string // BEGIN, START TRANSACTION, COMMIT, ROLLBACK, SAVEPOINT or RELEASE
	Savepoint string
	Chain     bool
	Modes     []Setting
}

// Prepare is PREPARE.
type Prepare struct {
	Name   string
	Params []uint32 // the OIDs of the declared types
	Text   string   // of the statement, which begins at the offset TextAt
	TextAt int
}

// Execute is EXECUTE.
type Execute struct {
	Name   string
	Count  int     // of the parameters
	Params *Select // gives one row with their values
}

// Deallocate is DEALLOCATE. The name is "" for all statements.
type Deallocate struct{ Name string }

// Declare is DECLARE of a cursor.
type Declare struct {
	Name   string
	Hold   bool
	Select *Select
}

// Fetch is FETCH, or else MOVE.
type Fetch struct {
	Name string
	Rows int64 // positive
	Move bool
}

// Close is CLOSE. The name is "" for all cursors.
type Close struct{ Name string }

// DiscardAll is DISCARD ALL.
type DiscardAll struct{}

// Nothing is a statement about something which a session cannot have, such as UNLISTEN.
type Nothing struct{ Tag string }

// CopyTo is COPY … TO STDOUT.
type CopyTo struct {
	Select *Select
	Format copytext.Format
}

func (r *reader) sessionCommand(node *ast.Node) any {
	switch n := node.Node.(type) {
	case *ast.Node_VariableSetStmt:
		return r.set(n.VariableSetStmt)
	case *ast.Node_VariableShowStmt:
		return &Show{n.VariableShowStmt.Name}
	case *ast.Node_TransactionStmt:
		return r.transaction(n.TransactionStmt)
	case *ast.Node_PrepareStmt:
		at := r.find(0, "as").End()
		p := &Prepare{Name: n.PrepareStmt.Name, Text: r.Text[at:], TextAt: at}
		for _, name := range n.PrepareStmt.Argtypes {
			p.Params = append(p.Params, r.parameterOID(name.GetTypeName()))
		}
		return p
	case *ast.Node_ExecuteStmt:
		return &Execute{n.ExecuteStmt.Name, len(n.ExecuteStmt.Params), selectOf(n.ExecuteStmt.Params)}
	case *ast.Node_DeallocateStmt:
		return &Deallocate{n.DeallocateStmt.Name}
	case *ast.Node_DeclareCursorStmt:
		const binary, scroll, hold = 0x01, 0x02, 0x20
		d := n.DeclareCursorStmt
		r.refuseClause(d.Options&binary != 0, "BINARY", "Ask for binary values when FETCH is bound.")
		r.refuseClause(d.Options&scroll != 0, "SCROLL", forwardAdvice)
		return &Declare{d.Portalname, d.Options&hold != 0, r.onlySelect(d.Query)}
	case *ast.Node_FetchStmt:
		f := n.FetchStmt
		if f.Direction != ast.FetchDirection_FETCH_FORWARD || f.HowMany < 1 {
			r.refuse(0, "this direction of a cursor", forwardAdvice)
		}
		return &Fetch{f.Portalname, f.HowMany, f.Ismove}
	case *ast.Node_ClosePortalStmt:
		return &Close{n.ClosePortalStmt.Portalname}
	case *ast.Node_DiscardStmt:
		if target := n.DiscardStmt.Target; target != ast.DiscardMode_DISCARD_ALL {
			return &Nothing{strings.ReplaceAll(target.String(), "_", " ")}
		}
		return &DiscardAll{}
	case *ast.Node_ConstraintsSetStmt:
		if n.ConstraintsSetStmt.Constraints == nil { // ALL means the deferrable ones, of which there are none
			return &Nothing{"SET CONSTRAINTS"}
		}
	case *ast.Node_UnlistenStmt:
		return &Nothing{"UNLISTEN"}
	case *ast.Node_ListenStmt, *ast.Node_NotifyStmt:
		r.refuse(0, r.verb(), subscribeUsage)
	case *ast.Node_CopyStmt:
		if !n.CopyStmt.IsFrom {
			return r.copyTo(n.CopyStmt)
		}
	}
	return r.command(node)
}

func (r *reader) parameterOID(name *ast.TypeName) uint32 {
	switch isJSON := builtinName(name.Names) == "json"; {
	case isJSON && name.ArrayBounds != nil:
		return sqltype.JSONArrayOID
	case isJSON:
		return sqltype.JSONOID
	}
	t, err := typeOf(name)
	r.fail(0, err)
	return t.OID()
}

const forwardAdvice = "A cursor only moves forward. Declare it again to start over."

func (r *reader) onlySelect(node *ast.Node) *Select {
	s, ok := r.command(node).(*Select)
	if !ok {
		r.refuse(0, r.verb()+" of this statement", "Write a SELECT.")
	}
	return s
}

func selectOf(values []*ast.Node, from ...*ast.Node) *Select {
	n := emptySelect()
	n.FromClause = from
	for _, value := range values {
		output := &ast.ResTarget{Val: value, Location: int32(placeOf(value))}
		n.TargetList = append(n.TargetList, &ast.Node{Node: &ast.Node_ResTarget{ResTarget: output}})
	}
	return &Select{node: n}
}

func (r *reader) copyTo(n *ast.CopyStmt) *CopyTo {
	r.refuseClause(n.Filename != "" || n.IsProgram, "COPY to a file of the server", `Write TO STDOUT, or \copy in psql.`)
	if n.Query != nil {
		return &CopyTo{r.onlySelect(n.Query), r.copyFormat(n)}
	}
	columns := slices.Clone(n.Attlist)
	if columns == nil {
		columns = []*ast.Node{{Node: &ast.Node_AStar{AStar: &ast.A_Star{}}}}
	}
	for i, name := range columns {
		columns[i] = &ast.Node{Node: &ast.Node_ColumnRef{ColumnRef: &ast.ColumnRef{Fields: []*ast.Node{name}, Location: -1}}}
	}
	return &CopyTo{selectOf(columns, &ast.Node{Node: &ast.Node_RangeVar{RangeVar: n.Relation}}), r.copyFormat(n)}
}

func (r *reader) set(n *ast.VariableSetStmt) *Set {
	s := Setting{Name: n.Name, Local: n.IsLocal, Reset: n.Kind != ast.VariableSetKind_VAR_SET_VALUE}
	switch {
	case n.Kind == ast.VariableSetKind_VAR_RESET_ALL:
		return &Set{Tag: "RESET"}
	case n.Kind == ast.VariableSetKind_VAR_SET_CURRENT, n.Name == "TRANSACTION SNAPSHOT":
		r.refuse(0, "this form of SET", "Write SET name = value.")
	case n.Kind == ast.VariableSetKind_VAR_SET_MULTI:
		return &Set{"SET", r.modes(n.Args, n.Name == "TRANSACTION")}
	}
	s.Value = r.settingValue(n.Args...)
	if strings.EqualFold(n.Name, "search_path") {
		s.Value = r.schemaList(n.Args)
	}
	return &Set{r.verb(), []Setting{s}}
}

// schemaList returns the value for SET search_path. A string with a comma or quotes is taken for a list, because no
// schema can have such a name.
func (r *reader) schemaList(args []*ast.Node) string {
	names := make([]string, len(args))
	for i, arg := range args {
		if names[i] = r.settingValue(arg); !strings.ContainsAny(names[i], `,"`) {
			names[i] = scalar.QuoteName(names[i])
		}
	}
	return strings.Join(names, ", ")
}

func (r *reader) settingValue(args ...*ast.Node) string {
	var texts []string
	for _, arg := range args {
		switch c := arg.GetAConst(); {
		case arg.GetTypeCast() != nil:
			texts = append(texts, r.zoneInterval(arg.GetTypeCast()))
		case c == nil:
			r.refuse(int(placeOf(arg)), "this value of a setting", "Write a constant, or call set_config().")
		case c.GetIval() != nil:
			texts = append(texts, optionText(&ast.Node{Node: &ast.Node_Integer{Integer: c.GetIval()}}))
		default:
			texts = append(texts, c.GetFval().GetFval()+c.GetSval().GetSval())
		}
	}
	return strings.Join(texts, ", ")
}

// zoneInterval returns the value for SET TIME ZONE INTERVAL. It has no fields, which are applied here.
func (r *reader) zoneInterval(n *ast.TypeCast) string {
	t, err := typeOf(n.TypeName)
	if err != nil {
		r.fail(0, err)
		return ""
	}
	v, err := t.Parse(n.Arg.GetAConst().GetSval().GetSval())
	if err != nil {
		r.fail(int(placeOf(n.Arg)), err)
		return ""
	}
	return "INTERVAL '" + t.Format(v) + "'"
}

// modes returns the settings for modes such as READ ONLY: those of this transaction, or else those of later ones.
func (r *reader) modes(nodes []*ast.Node, local bool) (list []Setting) {
	for _, node := range nodes {
		s := Setting{Name: node.GetDefElem().Defname, Value: r.settingValue(node.GetDefElem().Arg), Local: local}
		if !local {
			s.Name = "default_" + s.Name
		}
		list = append(list, s)
	}
	return list
}

func (r *reader) transaction(n *ast.TransactionStmt) *Transaction {
	t := &Transaction{Savepoint: n.SavepointName, Chain: n.Chain, Modes: r.modes(n.Options, true)}
	switch t.Tag = strings.TrimSuffix(strings.TrimPrefix(n.Kind.String(), "TRANS_STMT_"), "_TO"); {
	case t.Tag == "START":
		t.Tag = "START TRANSACTION"
	case strings.Contains(t.Tag, "PREPARE"):
		r.refuse(0, "a prepared transaction", "End the transaction with COMMIT or ROLLBACK.")
	}
	return t
}
