package relation

// TopN keeps the first N rows for each combination of the values in Per.
type TopN struct {
	N   int
	Per []Column
	// PerWindow ranks the rows of each tumbling or hopping window by themselves.
	PerWindow bool
	// Position is the hidden column that tells the first rows of a stream apart, if N is more than 1.
	Position Column
}

// Position is the usual name of TopN.Position.
const Position = "(position)"

// RanksStream reports whether the node is a TopN that keeps the first rows so far of a stream without groups or
// windows. It defines the key of these rows. n may be nil.
func (n *Node) RanksStream() bool {
	if n == nil {
		return false
	}
	t, is := n.Op.(TopN)
	return is && t.ranksStream(n.Inputs[0])
}

func (t TopN) ranksStream(in *Node) bool { return !t.PerWindow && !in.Grouped && !in.IsTable() }

func (t TopN) derive(inputs []*Node) Properties {
	in := inputs[0]
	p := in.Properties
	p.Order, p.Consolidated = p.Order.released(), p.Consolidated || in.OverTables()
	if !t.PerWindow || in.IsTable() { // a later row may displace one of the first
		p.Changes = Retract
	}
	single := t.N == 1 && len(t.Per) == 0
	switch {
	case !t.ranksStream(in): // a table has the rows of all windows at once
		p.OneRow = p.OneRow || single && !(t.PerWindow && in.IsTable())
	case t.N == 1:
		p.Key, p.NullableKey, p.OneRow = t.Per, true, single
	default:
		p.Key, p.OneRow = []Column{t.Position}, false
	}
	return p
}
