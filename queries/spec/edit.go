package spec

import (
	"slices"

	"leat/codecs"
)

// Edit is a field in which two versions of a query, or of a stage, differ.
type Edit struct {
	At     *Node  // the field, in the old version unless only the new one has it
	Member string // the member of the query or stage that contains At
	Kind   EditKind
}

// EditKind identifies the fields whose effect differs from that of the member that contains them.
type EditKind uint8

// The kinds of edits.
const (
	OtherEdit EditKind = iota
	// PaceEdit only changes how the watermark moves from now on. It cannot lower it.
	PaceEdit
	// DelayEdit changes how far the watermark is behind the records, see Delay.
	DelayEdit
	// DeliveryEdit only changes how the sink delivers its next batches. The sink keeps its position.
	DeliveryEdit
	// SourceFilterEdit changes the filter of a source that is a stream.
	SourceFilterEdit
)

// Delay is the distance between the watermark of a source and its records. It is stored with edited queries.
type Delay struct {
	Ms int64 `json:"ms"`
	// OfAppends means that the distance is measured from append times, as with "max_delay", and not from event times.
	OfAppends bool `json:"of_appends,omitempty"`
	// LiveFrom is Source.LiveFrom.
	LiveFrom int64 `json:"live_from,omitempty"`
}

// Edits lists the fields in which two parsed queries or stages differ, by the rules of Differences.
func Edits(old, next *Node) (list []Edit) {
	var d differences
	d.compare(old, next)
	for _, n := range d.nodes {
		for _, field := range n.tableOptions() {
			list = append(list, editOf(field, n.memberOf(old, next)))
		}
	}
	return list
}

// tableOptions returns the options in n if that is "tables" or one of its tables, and otherwise n.
func (n *Node) tableOptions() (list []*Node) {
	if n.Kind != codecs.Object || !n.isTable() && n.Pointer() != "/tables" {
		return []*Node{n}
	}
	for _, m := range n.given() {
		list = append(list, m.tableOptions()...)
	}
	return list
}

func editOf(n *Node, member string) Edit {
	e, in := Edit{At: n, Member: member}, n.Parent
	switch {
	case IsPace(n.Name) && (in.isSource() || in.isTable()):
		e.Kind = PaceEdit
	case isDelay(n.Name) && (in.isSource() || in.isTable()),
		n.Name == "allowed_lateness" && (in.isSpec() || in.isJoin() || in.isWindow()):
		e.Kind = DelayEdit
	case n.isDelivery():
		e.Kind = DeliveryEdit
	case n.isStreamFilter() || in.isStreamFilter():
		e.Kind = SourceFilterEdit
	}
	return e
}

// IsPace reports whether a member of a source only decides how the watermark moves from now on.
func IsPace(member string) bool {
	return member == "idle_timeout" || member == "idle_advance" || member == "max_ahead"
}

func isDelay(member string) bool {
	return member == "max_delay" || member == "live_from" || member == "max_out_of_orderness"
}

// deliveryMembers lists, by kind of sink, the members whose change is a DeliveryEdit.
var deliveryMembers = map[string][]string{
	"files":   {"every", "max_bytes"},
	"kafka":   {"delivery"},
	"webhook": {"webhook", "url_env", "headers", "headers_env", "secret_env", "batch"},
}

// isDelivery reports whether n is one of deliveryMembers, or a part of one.
func (n *Node) isDelivery() bool {
	sink := n.Parent
	if sink == nil {
		return false
	}
	if sink.Name != "sink" || sink.Parent.Parent != nil {
		return sink.isDelivery()
	}
	return slices.ContainsFunc(sink.given(), func(kind *Node) bool {
		return slices.Contains(deliveryMembers[kind.Name], n.Name)
	})
}

// isSource reports whether n is a source, a side of a join, or an entry of a union.
func (n *Node) isSource() bool {
	switch in := n.Parent; {
	case in == nil:
		return false
	case in.Kind == codecs.Array:
		return in.isSource()
	default:
		return n.Name == "source" && in.isSpec() || (n.Name == "left" || n.Name == "right") && in.isJoin()
	}
}

// isJoin reports whether n is "join", or an element of it.
func (n *Node) isJoin() bool {
	in := n.Parent
	return in != nil && (n.Name == "join" && in.isSpec() || in.Kind == codecs.Array && in.isJoin())
}

// isWindow reports whether n is the window of a query, a stage or a join.
func (n *Node) isWindow() bool { return n.Name == "window" && (n.Parent.isSpec() || n.Parent.isJoin()) }

// isStreamFilter reports whether n is the filter of a source without "table".
func (n *Node) isStreamFilter() bool {
	return n.Name == "filter" && n.Parent.isSource() && n.Parent.Member("table") == nil
}

// DiffersInLimits reports whether two valid specs differ at most in their limits, in "emit", and by a PaceEdit or a
// DeliveryEdit.
func DiffersInLimits(a, b []byte) bool {
	left, _ := readDocument(a)
	right, _ := readDocument(b)
	return !slices.ContainsFunc(Edits(left.root, right.root), func(e Edit) bool {
		return e.Kind != PaceEdit && e.Kind != DeliveryEdit &&
			!slices.Contains([]string{"results", "max_state_bytes", "max_disk_bytes", "emit"}, e.Member)
	})
}
