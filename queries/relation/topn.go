package relation

// TopN keeps the first N rows for each combination of the values in Per. It follows a Project, and its columns are
// outputs of that, or fields below these.
type TopN struct {
	N   int
	By  []Ordering // may be empty over tables and groups, whose keys break ties
	Per []Column
	// Offset is the number of rows that are skipped before the N. Ties also keeps the rows that are equal in By to the
	// last of the N. Both are only for tables and groups.
	Offset int
	Ties   bool
	// PerWindow ranks the rows of each tumbling or hopping window by themselves.
	PerWindow bool
	// TTLMs drops the first rows of a stream for some values of Per when there has been no such row for so long; 0 =
	// never.
	TTLMs int64
	// Rank is the hidden column that tells the first rows of a stream apart, if N is more than 1.
	Rank Column
	At   Position // for messages
}

// Ordering is a column by which rows are sorted.
type Ordering struct {
	Column
	Descending, NullsFirst bool
	ByTime                 bool // see SortKey
}

// Rank is the usual name of TopN.Rank.
const Rank = "(position)"

// RanksStream reports whether the rows come from a TopN in the same stage that keeps the first rows so far of a stream
// without groups or windows. That node defines their key.
func (n *Node) RanksStream() bool {
	t, top := Find[TopN](n)
	return top != nil && t.ranksStream(top.Inputs[0])
}

func (t TopN) ranksStream(in *Node) bool { return !t.PerWindow && !in.Grouped && !in.IsTable() }

func (TopN) facts() Facts { return Facts{Combines: true} }

func (t TopN) derive(inputs []*Node) Properties {
	in := inputs[0]
	p := in.Properties
	p.Order, p.Consolidated = p.Order.released(), p.Consolidated || in.OverTables()
	if !t.PerWindow || in.IsTable() { // a later row may displace one of the first
		p.Changes = Retract
	}
	single := t.N == 1 && len(t.Per) == 0 && !t.Ties
	switch {
	case !t.ranksStream(in): // a table has the rows of all windows at once
		p.OneRow = p.OneRow || single && !(t.PerWindow && in.IsTable())
	case t.N == 1:
		p.Key, p.NullableKey, p.OneRow = t.Per, true, single
	default:
		p.Key, p.OneRow = []Column{t.Rank}, false
	}
	return p
}
