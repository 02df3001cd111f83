package view

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"leat/codecs"
	"leat/internal/fault"
	"leat/internal/promtext"
	"leat/queries/output"
	"leat/queries/plan"
)

// Limits of one scrape. The samples of a metric have to be written together, so all of them are collected in memory.
const (
	maxSeries      = 50_000
	maxScrapeBytes = 16 << 20
	gaugeOverhead  = 160 // bytes of memory for a gauge, besides its path and samples
	maxGaugeDepth  = 8   // numbers that are nested deeper are left out
)

const (
	gaugePrefix = "leat_view_"
	// rowGauge is 1 for a row that has no numbers, so that an alert can still find it.
	rowGauge = "row"
	// duplicateLabel tells apart groups whose labels would be equal, such as 5 and "5", or null and "".
	duplicateLabel = "duplicate"
)

func errTooLarge(format string, args ...any) error {
	return fault.New(fault.Unprocessable, "view_too_large", format, args...)
}

// AppendPrometheus appends the rows in the text format of Prometheus. Each number or boolean in a row is a sample of a
// gauge that is named after its member. The labels are the name of the query and the key of the row. They are complete
// only if Close returns nil too.
//
// The error is Unprocessable "view_too_large" if there are too many samples.
func (rows *Rows) AppendPrometheus(ctx context.Context, dst []byte) ([]byte, error) {
	types, err := rows.views.rowType(ctx, rows.query)
	if err != nil {
		return dst, err
	}
	s := newScrape(rows.query.Parsed, rows.query.Name)
	s.types = types
	for r := range rows.selected(ctx) {
		s.addRow(&r)
		if s.series > maxSeries || s.bytes > maxScrapeBytes {
			return dst, errTooLarge("the view of query %q has more than %d series or %d MiB: narrow it with filter, or with "+
				"order and limit", rows.query.Name, maxSeries, maxScrapeBytes>>20)
		}
		if !rows.reserve(s.bytes) {
			return dst, rows.stopped
		}
	}
	for _, warning := range rows.filter.warnings() {
		dst = fmt.Appendf(dst, "# warning: %q\n", warning)
	}
	s.nameGauges()
	s.numberDuplicates()
	for _, g := range s.gauges {
		if len(g.samples) > 0 {
			dst = fmt.Appendf(dst, "# HELP %s%s %s\n# TYPE %[1]s%[2]s gauge\n", gaugePrefix, g.name, g.help())
		}
		for _, sample := range g.samples {
			dst = append(append(append(dst, gaugePrefix...), g.name...), s.rows[sample.row].labels...)
			dst = append(appendSampleValue(append(dst, "} "...), sample.value), '\n')
		}
	}
	return dst, nil
}

// scrape collects the samples of rows. Names and labels do not depend on the order of the rows, so they are final only
// when all rows have been added.
type scrape struct {
	query  string
	types  *codecs.Type    // of the rows; may be nil
	labels []string        // by part of the key
	isKey  map[string]bool // the members that repeat a part of the key, by their path with dots
	gauges []*gauge
	byPath map[string]*gauge // by pathKey
	names  names             // of the members that the spec lists
	rows   []scrapedRow

	series, bytes int // bytes leaves out what nameGauges and numberDuplicates add
	pathBytes     int // memory of the gauges without their samples
	buf           []byte
}

type scrapedRow struct {
	labels string // without the closing brace
	group  string // see record
}

type gauge struct {
	name    string   // without gaugePrefix
	path    []string // of its member; nil for rowGauge
	listed  bool     // the spec lists the member
	samples []sample
}

type sample struct {
	row   int // index in scrape.rows
	value float64
}

func newScrape(q *plan.Query, name string) *scrape {
	s := &scrape{query: name, isKey: map[string]bool{}, byPath: map[string]*gauge{}, names: names{}}
	labels := names{"query": true, duplicateLabel: true}
	for i, part := range q.Identity() {
		label := part.Name
		if q.Outputs() == nil && !q.Rows.Key[i].Hidden {
			s.isKey[label] = true
		}
		// A member that spells the key in another way remains a gauge, so that existing series keep their names.
		for k, member := range slices.Backward(q.Outputs()) {
			if q.Selects(k, part) && (q.Select == nil || q.Select[k].Expr == part.Name) {
				label, s.isKey[member.Name] = member.Name, true
			}
		}
		if label = strings.Trim(validName(label), "_"); label == "" || label[0] <= '9' {
			label = strings.TrimSuffix("key_"+label, "_")
		}
		s.labels = append(s.labels, labels.add(label))
	}
	// The names of listed members depend only on the spec. Those that are valid stay as they are.
	members := q.Rows.Members
	for _, valid := range []bool{true, false} {
		for _, member := range members {
			if (validName(member) == member) == valid {
				g := s.gauge([]string{member})
				g.name, g.listed = s.names.add(g.name), true
			}
		}
	}
	return s
}

// nameGauges makes the names of the gauges differ whose members only the rows tell. A member whose name is valid keeps
// it. Others get a hash of their path if another member would have the same name, or is likely to.
func (s *scrape) nameGauges() {
	claims := map[string]int{}
	for _, g := range s.gauges {
		claims[g.name]++
	}
	for _, g := range s.gauges {
		switch exact := len(g.path) == 1 && g.path[0] == g.name; {
		case g.listed, exact && !s.names[g.name]:
		case g.path == nil && claims[g.name] > 1:
			for i := 2; claims[g.name] > 0; i++ {
				g.name = rowGauge + "_" + strconv.Itoa(i)
			}
		case claims[g.name] > 1, slices.ContainsFunc(g.path, losesWord):
			sum := sha256.Sum256(pathKey(nil, g.path))
			g.name += "_" + hex.EncodeToString(sum[:6])
		}
	}
}

// losesWord reports whether validName leaves nothing of a word in a name, as of one in Japanese or Russian.
func losesWord(name string) bool {
	words := strings.FieldsFunc(name, func(c rune) bool { return c < utf8.RuneSelf && !unicode.IsLetter(c) })
	return slices.ContainsFunc(words, func(word string) bool { return strings.Trim(validName(word), "_") == "" })
}

// numberDuplicates adds duplicateLabel to the rows whose labels equal those of a row with a lower key.
func (s *scrape) numberDuplicates() {
	sorted := make([]*scrapedRow, len(s.rows))
	for i := range s.rows {
		sorted[i] = &s.rows[i]
	}
	slices.SortFunc(sorted, func(a, b *scrapedRow) int { return strings.Compare(a.group, b.group) })
	seen := make(map[string]int64, len(sorted))
	for _, r := range sorted {
		if seen[r.labels]++; seen[r.labels] > 1 {
			r.labels = string(appendLabel([]byte(r.labels), duplicateLabel, codecs.IntValue(seen[r.labels])))
		}
	}
}

// validName replaces the characters that the names of metrics and labels cannot have.
func validName(name string) string {
	return strings.Map(func(c rune) rune {
		if 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' {
			return c
		}
		return '_'
	}, name)
}

// names are the names that are in use.
type names map[string]bool

// add returns the name, with a number after it if it is in use.
func (n names) add(name string) string {
	unused := name
	for i := 2; n[unused]; i++ {
		if i > 9 { // many members may differ only in characters that have been replaced
			i = max(i, len(n))
		}
		unused = name + "_" + strconv.Itoa(i)
	}
	n[unused] = true
	return unused
}

// pathKey appends a text that differs for different paths.
func pathKey(dst []byte, path []string) []byte {
	for _, member := range path {
		dst = append(binary.AppendUvarint(dst, uint64(len(member))), member...)
	}
	return dst
}

// gauge returns the gauge for the member at a path, or rowGauge if the path is nil.
func (s *scrape) gauge(path []string) *gauge {
	s.buf = pathKey(s.buf[:0], path)
	g := s.byPath[string(s.buf)]
	if g == nil {
		g = &gauge{name: rowGauge, path: slices.Clone(path)}
		if path != nil {
			g.name = validName(strings.Join(path, "_"))
		}
		s.byPath[string(s.buf)], s.gauges = g, append(s.gauges, g)
		s.pathBytes += len(s.buf) + gaugeOverhead
	}
	return g
}

func (g *gauge) help() string {
	if g.path == nil {
		return "1 for a row that has no numbers."
	}
	return strings.ReplaceAll(fmt.Sprintf("The member %.100q.", strings.Join(g.path, ".")), `\`, `\\`)
}

func (s *scrape) addRow(r *record) {
	labels := append(append([]byte(`{query="`), s.query...), '"')
	for i, v := range r.keyValues() {
		if i < len(s.labels) {
			labels = appendLabel(labels, s.labels[i], v)
		}
	}
	s.rows = append(s.rows, scrapedRow{string(labels), string(r.group)})
	before := s.series
	s.addMembers(nil, asObject(output.Readable(r.row)))
	if s.series == before {
		s.addSample(s.gauge(nil), 1)
	}
}

// appendLabel appends a label. For Prometheus an empty label is a missing one, which is what null becomes.
func appendLabel(dst []byte, name string, v codecs.Value) []byte {
	var text []byte
	if !v.IsNull() {
		text = codecs.AppendKeyText(nil, v)
	}
	return promtext.AppendLabel(append(dst, ','), name, string(text))
}

// addMembers adds the samples of an object at a path.
func (s *scrape) addMembers(path []string, object []byte) {
	codecs.EachPart(object, func(name, value []byte) {
		path := append(path, string(name))
		switch first := value[0]; {
		case s.bytes > maxScrapeBytes || s.isKey[strings.Join(path, ".")]:
		case first == '{' && len(path) < maxGaugeDepth:
			s.addMembers(path, value)
		case first == '"':
			number, ok := nonFinite(string(value[1 : len(value)-1]))
			if ok && sortedAs(memberType(s.types, path)).IsNumber() {
				s.addSample(s.gauge(path), number)
			}
		case first == 'n' && s.pathBytes < maxScrapeBytes:
			s.gauge(path) // a member claims its name also while it is null
		case first == 't':
			s.addSample(s.gauge(path), 1)
		case first == 'f':
			s.addSample(s.gauge(path), 0)
		case first == '-' || '0' <= first && first <= '9':
			if number, err := strconv.ParseFloat(string(value), 64); err == nil {
				s.addSample(s.gauge(path), number)
			}
		}
	})
}

// nonFinite returns the number for which Postgres writes a text.
func nonFinite(text string) (number float64, ok bool) {
	switch text {
	case "NaN":
		return math.NaN(), true
	case "Infinity":
		return math.Inf(1), true
	case "-Infinity":
		return math.Inf(-1), true
	}
	return 0, false
}

// addSample adds a sample of the current row. If the row has the member twice, the last value counts.
func (s *scrape) addSample(g *gauge, value float64) {
	row := len(s.rows) - 1
	if last := len(g.samples) - 1; last >= 0 && g.samples[last].row == row {
		g.samples[last].value = value
		return
	}
	g.samples, s.buf = append(g.samples, sample{row, value}), appendSampleValue(s.buf[:0], value)
	s.series++
	s.bytes += len(gaugePrefix) + len(g.name) + len(s.rows[row].labels) + len("} \n") + len(s.buf)
}

func appendSampleValue(dst []byte, value float64) []byte {
	format := byte('g')
	if value == float64(int64(value)) {
		format = 'f'
	}
	return strconv.AppendFloat(dst, value, format, -1, 64)
}
