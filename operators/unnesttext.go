package operators

import (
	"sort"
	"sync"

	"leat/codecs"
	"leat/codecs/packed"
	"leat/dataflow"
)

// elementTexts implements dataflow.LazyValues for the rows of an Unnest: the value of a row is its element as JSON. It
// splits an array when a row of it is first asked for, so rows should be asked for in order.
type elementTexts struct {
	input   dataflow.Batch // only its values are set
	records []int32        // rows of input
	arrays  []string       // by record
	ends    []int          // by record: the index after its last unnested row

	newDecoder func() codecs.Decoder // see UnnestConfig.ArrayDecoder

	mu       sync.Mutex
	decoder  codecs.Decoder
	split    int      // index of the record that elements belong to; -1 = none
	elements [][]byte // the texts are never modified
}

// reset prepares for the rows that s makes of b.
func (t *elementTexts) reset(s *unnested, b *dataflow.Batch) {
	t.input.Values, t.input.Lazy = b.Values, b.Lazy
	t.records, t.arrays, t.ends = s.records, s.arrays, t.ends[:0]
	t.split, t.elements = -1, nil
	end := 0
	for _, rows := range s.rows {
		end += rows
		t.ends = append(t.ends, end)
	}
}

// Value implements dataflow.LazyValues.
func (t *elementTexts) Value(row int) []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	k := sort.SearchInts(t.ends, row+1)
	if k != t.split {
		t.split, t.elements = k, t.elements[:0]
		array := t.text(k)
		text := make([]byte, 0, len(array.Str))
		for _, element := range array.Parts() {
			from := len(text)
			text = codecs.AppendJSON(text, element)
			t.elements = append(t.elements, text[from:len(text):len(text)])
		}
	}
	if k > 0 {
		row -= t.ends[k-1]
	}
	if row >= len(t.elements) { // the array exceeds the decoder's limit for JSON text
		return []byte("null")
	}
	return t.elements[row]
}

// text returns the array of record k as JSON.
func (t *elementTexts) text(k int) codecs.Value {
	if !packed.Is(t.arrays[k]) {
		return codecs.ArrayValue(t.arrays[k])
	}
	if t.decoder == nil {
		t.decoder = t.newDecoder()
	}
	var cell codecs.Columns
	t.decoder.Decode([][]byte{t.input.Value(int(t.records[k]))}, &cell)
	return cell.Cols[0].Value(0)
}
