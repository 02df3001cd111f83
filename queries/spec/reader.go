package spec

import (
	"time"

	"leat/codecs"
)

// Reader parses the elements that the bodies of several calls have in common: fields, filters, times and aggregates. It
// collects the problems.
type Reader struct {
	*Reporter
	warnings Warnings
	seconds  []Mistake // see Query.Seconds
	// zones has the rules of the time zones read so far, and those from the creation of the query, by which further
	// zones are read.
	zones codecs.ZoneRules
}

// NewReader parses a text as JSON. root is nil if the text is not valid.
func NewReader(text []byte) (r *Reader, root *Node) {
	doc, report := readDocument(text)
	return &Reader{Reporter: report, zones: codecs.ZoneRules{}}, doc.root
}

// zone reads the name of a time zone; nil after a problem.
func (p *Reader) zone(n *Node) *time.Location {
	if n == nil {
		return nil
	}
	text, ok := p.Text(n)
	if !ok {
		return nil
	}
	zone, err := p.zones.Zone(text)
	if err != nil {
		p.Invalid(n, "%v", err)
	}
	return zone
}
