// Package sql compares Leat's SQL with a real Postgres. It generates random statements whose answers are defined, and
// random changes of their tables. Its tests run these, and the test suites of other projects.
package sql

import (
	"iter"
	"math/rand/v2"
	"slices"
)

// choices records the random decisions from which a part of a statement was made. A statement is reduced by changing
// its choices and generating it again, so that it keeps its types and a defined answer. Zero is always the simplest
// decision, and stands for those that are missing.
type choices struct {
	label string
	draws []int
	parts []*choices
}

// part returns the nth part with a label, or an empty one.
func (c *choices) part(label string, n int) *choices {
	for _, p := range c.parts {
		if p.label == label {
			if n--; n < 0 {
				return p
			}
		}
	}
	return &choices{}
}

// all lists c and all parts below it, the outer ones first.
func (c *choices) all() []*choices {
	list := []*choices{c}
	for i := 0; i < len(list); i++ {
		list = append(list, list[i].parts...)
	}
	return list
}

// simplify changes c in one way after the other while it yields, and restores it in the end.
func (c *choices) simplify() iter.Seq[struct{}] {
	return func(yield func(struct{}) bool) {
		original := *c
		defer func() { *c = original }()
		variants := []choices{{label: c.label}}
		for _, inner := range c.all()[1:] {
			if inner.label == c.label {
				variants = append(variants, *inner)
			}
		}
		for i, draw := range c.draws {
			for _, less := range slices.Compact([]int{0, draw / 2}) {
				if less < draw {
					variants = append(variants, choices{c.label, slices.Replace(slices.Clone(c.draws), i, i+1, less), c.parts})
				}
			}
		}
		for _, *c = range variants {
			if !yield(struct{}{}) {
				return
			}
		}
	}
}

// chooser makes decisions and records them. Without random, it repeats those of given.
type chooser struct {
	random      *rand.Rand
	given, made *choices
}

func newChooser(random *rand.Rand) *chooser { return &chooser{random, &choices{}, &choices{}} }

// enter begins a part, and returns the function that ends it.
func (c *chooser) enter(label string) (leave func()) {
	given, made, n := c.given, c.made, 0
	for _, p := range made.parts {
		if p.label == label {
			n++
		}
	}
	c.given, c.made = given.part(label, n), &choices{label: label}
	made.parts = append(made.parts, c.made)
	return func() { c.given, c.made = given, made }
}

// below returns a number from 0 to n-1.
func (c *chooser) below(n int) (draw int) {
	if c.random != nil {
		draw = c.random.IntN(n)
	} else if i := len(c.made.draws); i < len(c.given.draws) {
		draw = c.given.draws[i] % n
	}
	c.made.draws = append(c.made.draws, draw)
	return draw
}

func (c *chooser) chance(percent int) bool { return c.below(100) >= 100-percent }

func (c *chooser) oneOf(texts ...string) string { return pick(c, texts) }

func pick[T any](c *chooser, list []T) T { return list[c.below(len(list))] }

// reduce returns a shorter statement for which fails is still true.
func reduce(s statement, fails func(statement) bool) statement {
	tried := map[string]bool{}
	for before := ""; before != s.text; {
		before = s.text
		for i := 0; i < len(s.choices.all()); i++ {
			for range s.choices.all()[i].simplify() {
				other := generate(&chooser{given: s.choices, made: &choices{}})
				if len(other.text) >= len(s.text) || tried[other.text] {
					continue
				}
				tried[other.text] = true
				if fails(other) {
					s, i = other, i-1
					break
				}
			}
		}
	}
	return s
}
