package jsoncodec

import "leat/codecs"

// node is a position in a record at which a path ends or through which it leads. The paths of a decoder form a tree of
// nodes.
type node struct {
	column   int   // column of the value, or -1
	below    []int // columns of all nodes below; nil for a leaf that is not shared
	shared   bool  // the name of the node also contains several steps of another path
	members  []memberEdge
	byName   map[string]*node // the same nodes as members
	elements []elementEdge
	packer   *packer // nil unless an array becomes a packed array
	order    order
	seen     uint64 // Decoder.stamp of the last record with a value for the node
	longest  int    // length of the longest member name
	// visit is the number of the last call of Decoder.again that found a value for the node. place is its index among
	// the values of that call.
	visit uint64
	place int
}

type memberEdge struct {
	name string
	node *node
}

type elementEdge struct {
	index int
	node  *node
}

// add adds a column for the value at the given steps from n, and returns it. If the value already has a column, add
// returns that one. p may be nil.
func (n *node) add(steps []codecs.Step, column int, p *packer) (first int) {
	if len(steps) == 0 {
		if n.column < 0 {
			n.column, n.packer = column, p
		}
		return n.column
	}
	n.below = append(n.below, column)
	var child *node
	if s := steps[0]; s.IsIndex {
		if child = n.element(s.Index); child == nil {
			child = &node{column: -1}
			n.elements = append(n.elements, elementEdge{s.Index, child})
		}
	} else if child = n.member([]byte(s.Member)); child == nil {
		child = &node{column: -1}
		n.addMember(s.Member, child)
	}
	return child.add(steps[1:], column, p)
}

func (n *node) addMember(name string, child *node) {
	n.members = append(n.members, memberEdge{name, child})
	n.longest = max(n.longest, len(name))
	if n.byName == nil {
		n.byName = map[string]*node{}
	}
	n.byName[name] = child
}

// member returns the node of a member, or nil.
func (n *node) member(name []byte) *node { return n.byName[string(name)] }

// element returns the node of the array element at index, or nil.
func (n *node) element(index int) *node {
	for k := range n.elements {
		if n.elements[k].index == index {
			return n.elements[k].node
		}
	}
	return nil
}
