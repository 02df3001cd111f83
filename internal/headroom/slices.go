package headroom

import (
	"slices"
	"unsafe"
)

// Grow is like slices.Grow, but panics with a *Shortage if the process has no room for the new slice.
func Grow[T any](s []T, n int) []T {
	if n <= cap(s)-len(s) {
		return s
	}
	return grow(s, n)
}

func grow[T any](s []T, n int) []T {
	bytes := bytesOf[T](len(s) + n)
	if len(s)+n <= 2*cap(s) { // append adds a quarter to a large capacity until that is enough
		for bytes = bytesOf[T](cap(s)); bytes < bytesOf[T](len(s)+n); {
			bytes += bytes/4 + 1
		}
	}
	if bytes < Step {
		return slices.Grow(s, n)
	}
	must(admit(bytes, func() { s = slices.Grow(s, n) }))
	return s
}

// Make returns an empty slice with a capacity. It panics with a *Shortage if the process has no room for it.
func Make[T any](capacity int) []T {
	if bytesOf[T](capacity) < Step {
		return make([]T, 0, capacity)
	}
	s, err := TryMake[T](capacity)
	must(err)
	return s
}

// TryMake is like Make, but returns the *Shortage. It checks slices of any size.
func TryMake[T any](capacity int) (s []T, err error) {
	err = admit(bytesOf[T](capacity), func() {
		s = make([]T, 0, capacity)
		clear(s[:capacity]) // the next check sees only pages that have been written
	})
	return s, err
}

// Clone is like slices.Clone, but panics with a *Shortage if the process has no room for the copy.
func Clone[S ~[]T, T any](s S) S {
	if bytesOf[T](len(s)) < Step {
		return slices.Clone(s)
	}
	must(admit(bytesOf[T](len(s)), func() { s = slices.Clone(s) }))
	return s
}

func bytesOf[T any](elements int) int64 { return int64(elements) * int64(unsafe.Sizeof(*new(T))) }

func must(err error) {
	if err != nil {
		panic(err)
	}
}

// Meter checks work that makes many small allocations. The zero value is ready to use.
type Meter struct{ unchecked int }

// Add counts bytes that are allocated. After each Step it panics with a *Shortage if there is no room for another.
func (m *Meter) Add(bytes int) {
	if m.unchecked += bytes; m.unchecked >= Step {
		m.unchecked = 0
		must(Check(Step))
	}
}
