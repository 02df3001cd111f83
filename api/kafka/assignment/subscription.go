package assignment

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
)

// TopicID tells a topic from an earlier one of the same name.
type TopicID = [16]byte

// Topic is a topic that exists.
type Topic struct {
	Name       string  `json:"name"`
	ID         TopicID `json:"id"`
	Partitions int32   `json:"partitions"`
}

// Subscription says which topics a member wants to read. The contents of its slices are never changed.
type Subscription struct {
	Topics []string `json:"topics,omitempty"` // sorted, each once; they need not exist
	// Pattern is a regular expression that has to match the whole name of a topic, or "".
	Pattern string `json:"pattern,omitempty"`
	// Prefixes limit the pattern to the topics that the member's token may consume. They are nil without a pattern.
	Prefixes []string `json:"prefixes,omitempty"`
}

func (s Subscription) equal(other Subscription) bool {
	return s.Pattern == other.Pattern && slices.Equal(s.Topics, other.Topics) && slices.Equal(s.Prefixes, other.Prefixes)
}

// key returns a text that only equal subscriptions share.
func (s Subscription) key() string { return fmt.Sprintf("%q %q %q", s.Topics, s.Pattern, s.Prefixes) }

const (
	// maxPatternBytes limits the length of a pattern. librdkafka joins all patterns of a subscription into one.
	maxPatternBytes = 32 << 10
	// maxPatternSize limits the characters and operators of a pattern with its repetitions written out. The time to
	// match a name grows with that.
	maxPatternSize = 40_000
	// maxUnicodeClasses limits classes such as \pL, each of which takes up to 10 KiB when it is parsed.
	maxUnicodeClasses = 1500
)

// CheckPattern returns an error unless a text can be the Pattern of a Subscription.
func CheckPattern(pattern string) error {
	if len(pattern) > maxPatternBytes {
		return errors.New("it is longer than 32 KiB")
	}
	if strings.Count(pattern, `\p`)+strings.Count(pattern, `\P`) > maxUnicodeClasses {
		return errors.New("it has more than 1,500 Unicode classes")
	}
	parsed, err := syntax.Parse(pattern, syntax.Perl)
	if err == nil && sizeOf(parsed) > maxPatternSize {
		return errors.New("it has too many repetitions")
	}
	return err
}

// sizeOf returns the number of characters and operators in an expression, with its repetitions written out. It does not
// overflow, because the parser refuses repetitions that multiply to more than 1,000.
func sizeOf(re *syntax.Regexp) int {
	size := 1
	if re.Op == syntax.OpLiteral {
		size = len(re.Rune)
	}
	for _, part := range re.Sub {
		size += sizeOf(part)
	}
	if re.Op == syntax.OpRepeat {
		size *= max(1, re.Min, re.Max)
	}
	return size
}

// matching returns the names that the pattern selects.
func (s Subscription) matching(ctx context.Context, names []string) (selected []string, _ error) {
	pattern, err := regexp.Compile(`^(?:` + s.Pattern + `)$`)
	if err != nil { // it ends inside a literal that begins with \Q
		pattern, err = regexp.Compile(`^(?:` + s.Pattern + `\E)$`)
	}
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(s.Prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) }) {
			continue
		}
		if pattern.MatchString(name) {
			selected = append(selected, name)
		}
	}
	return selected, nil
}

// Catalogue has the topics that members can subscribe to.
type Catalogue interface {
	Names() []string // sorted
	Topic(name string) (Topic, bool)
}

// Matches has the topics of some subscriptions, as LookUp has found them.
type Matches struct {
	topics map[string][]Topic // by the key of the subscription, sorted by name
	among  []string           // the names of all topics, if a subscription has a pattern
}

// Has reports whether a subscription has been looked up.
func (m Matches) Has(s Subscription) bool {
	_, found := m.topics[s.key()]
	return found
}

// LookUp finds the topics of subscriptions. It lists all topics only if a subscription has a pattern, and matches
// the pattern only if the list differs from that of the previous result.
func LookUp(ctx context.Context, catalogue Catalogue, subscriptions []Subscription, previous Matches) (Matches, error) {
	var all []string
	if slices.ContainsFunc(subscriptions, func(s Subscription) bool { return s.Pattern != "" }) {
		all = catalogue.Names()
	}
	// Each topic is read once, so that all subscriptions agree about one that is changing.
	read := make(map[string]Topic)
	matches := Matches{topics: make(map[string][]Topic), among: all}
	if !slices.Equal(all, previous.among) {
		previous = Matches{}
	}
	for _, s := range subscriptions {
		names, err := previous.namesOf(ctx, s, all)
		if err != nil {
			return Matches{}, err
		}
		var found []Topic
		for _, name := range names {
			t, known := read[name]
			if !known {
				t, _ = catalogue.Topic(name)
				read[name] = t
			}
			if t.Partitions > 0 {
				found = append(found, t)
			} else if _, listed := slices.BinarySearch(all, name); listed {
				matches.among = nil // it has just been deleted, and may be back under the same name in the next lookup
			}
		}
		matches.topics[s.key()] = found
	}
	return matches, nil
}

// namesOf returns the names that a subscription selects among all, sorted. m has to be empty, or about the same names.
func (m Matches) namesOf(ctx context.Context, s Subscription, all []string) (names []string, err error) {
	if s.Pattern == "" {
		return s.Topics, nil
	}
	known, found := m.topics[s.key()]
	for _, t := range known {
		names = append(names, t.Name)
	}
	if !found {
		names, err = s.matching(ctx, all)
	}
	names = append(names, s.Topics...)
	slices.Sort(names)
	return slices.Compact(names), err
}

// topicsByName is a Catalogue in memory.
type topicsByName map[string]Topic

func (all topicsByName) Names() []string { return slices.Sorted(maps.Keys(all)) }

func (all topicsByName) Topic(name string) (Topic, bool) {
	t, found := all[name]
	return t, found
}
