package state

import "github.com/tidwall/btree"

// tree is a sorted set. It is an interface to keep builds quick: the compiler instantiates all methods of a generic
// type again in every package that can reach the type through a field, even an unexported one.
type tree[T any] interface {
	Get(key T) (T, bool)
	Set(item T) (previous T, replaced bool)
	Delete(key T) (T, bool)
	Len() int
	Scan(yield func(T) bool)
	Ascend(from T, yield func(T) bool)
	Descend(from T, yield func(T) bool)
}

func newTree[T any](less func(a, b T) bool) tree[T] {
	return btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})
}

// copyTree takes constant time. The two trees share each node until one of them changes it.
func copyTree[T any](t tree[T]) tree[T] { return t.(*btree.BTreeG[T]).Copy() }

// sortedMap is a map in the order of its keys. Like tree, it is an interface to keep builds quick.
type sortedMap[V any] interface {
	Get(key string) (V, bool)
	GetAt(index int) (string, V, bool)
	Set(key string, value V) (previous V, replaced bool)
	// Load is like Set, but quicker for keys in ascending order.
	Load(key string, value V) (previous V, replaced bool)
	Delete(key string) (V, bool)
	Len() int
	Values() []V
	Scan(yield func(string, V) bool)
	Ascend(from string, yield func(string, V) bool)
	// AscendMut is like Ascend, but copies the nodes that the map shares with a copy.
	AscendMut(from string, yield func(string, V) bool)
}

func newMap[V any]() sortedMap[V] { return new(btree.Map[string, V]) }

// copyMap is like copyTree.
func copyMap[V any](m sortedMap[V]) sortedMap[V] { return m.(*btree.Map[string, V]).Copy() }

// dueSet has the results of due, the earliest first. Like tree, it is an interface to keep builds quick.
type dueSet interface {
	Insert(due string)
	Delete(due string)
	Min() (string, bool)
}

func newDueSet() dueSet { return new(btree.Set[string]) }
