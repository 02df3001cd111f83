// Package journal lists the items of an operator's state in the order of their arrival. It tells the operator which of
// them are new for the state log, and which a rewrite of that log has yet to visit.
package journal

import "iter"

// Link is embedded in the items of a List.
type Link[T any] struct {
	prev, next *T
	saved      bool
}

func (l *Link[T]) link() *Link[T] { return l }

// Saved reports whether the state log has the item.
func (l *Link[T]) Saved() bool { return l.saved }

// Item is a pointer to a struct that embeds a Link.
type Item[T any] interface {
	*T
	link() *Link[T]
}

// List is a doubly linked list of items. The zero value is empty.
type List[T any, P Item[T]] struct {
	first, last        *T
	unsaved            *T // the first item that is not saved; none after it is
	rewrite, rewriteTo *T // the first and the last item that the rewrite has yet to visit
}

// Add appends an item that is not in the list. It may be saved only if all items are, as during a restore.
func (l *List[T, P]) Add(item *T, saved bool) {
	*P(item).link() = Link[T]{prev: l.last, saved: saved}
	if l.last == nil {
		l.first = item
	} else {
		P(l.last).link().next = item
	}
	l.last = item
	if !saved && l.unsaved == nil {
		l.unsaved = item
	}
}

// Remove removes an item of the list.
func (l *List[T, P]) Remove(item *T) {
	at := P(item).link()
	switch {
	case item == l.rewrite:
		l.Rewritten()
	case item == l.rewriteTo:
		l.rewriteTo = at.prev
	}
	if item == l.unsaved {
		l.unsaved = at.next
	}
	if at.prev == nil {
		l.first = at.next
	} else {
		P(at.prev).link().next = at.next
	}
	if at.next == nil {
		l.last = at.prev
	} else {
		P(at.next).link().prev = at.prev
	}
	at.prev, at.next = nil, nil
}

// Save yields the items that are not saved, and marks them as saved.
func (l *List[T, P]) Save() iter.Seq[*T] {
	return func(yield func(*T) bool) {
		for l.unsaved != nil {
			item := l.unsaved
			at := P(item).link()
			l.unsaved, at.saved = at.next, true
			if !yield(item) {
				return
			}
		}
	}
}

// BeginRewrite starts a visit of the items that are in the list now.
func (l *List[T, P]) BeginRewrite() { l.rewrite, l.rewriteTo = l.first, l.last }

// ToRewrite returns the first item that has yet to be visited, or nil if there is none.
func (l *List[T, P]) ToRewrite() *T { return l.rewrite }

// Rewritten moves on from the item that ToRewrite returns.
func (l *List[T, P]) Rewritten() {
	if l.rewrite == l.rewriteTo {
		l.rewrite, l.rewriteTo = nil, nil
	} else {
		l.rewrite = P(l.rewrite).link().next
	}
}
