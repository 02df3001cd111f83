package recordfile

import (
	"encoding/json"
	"fmt"
	"slices"

	"leat/codecs"
	"leat/codecs/parquetfile"
)

// sinkTable reads a CSV file that a sink has written. Nothing has to be guessed: text is quoted, an empty cell is null,
// and other cells are JSON.
type sinkTable struct {
	in    *rowReader
	names []string
	row   []byte
}

func openSinkTable(in *lookahead) (*sinkTable, error) {
	t := &sinkTable{in: newRows(in, ',')}
	t.in.exact = true
	header, err := t.in.next()
	if err != nil {
		return nil, fmt.Errorf("read the header: %v", err) // never io.EOF
	}
	for _, name := range header {
		t.names = append(t.names, plainText(name))
	}
	return t, nil
}

func (t *sinkTable) at() int { return t.in.line }

func (t *sinkTable) next() ([]byte, error) {
	cells, err := t.in.next()
	if err != nil {
		return nil, err
	}
	if len(cells) != len(t.names) {
		return nil, fmt.Errorf("line %d of the table has %d cells, and its header has %d", t.at(), len(cells), len(t.names))
	}
	t.row = t.row[:0]
	for i, cell := range cells {
		t.row = append(codecs.AppendJSONString(append(t.row, ','), t.names[i]), ':')
		_, quoted := slices.BinarySearch(t.in.quotedCells, i)
		switch {
		case cell == "" && (!quoted || len(cells) == 1): // a line with only a null has quotes, because it would be blank
			t.row = append(t.row, "null"...)
		case (!quoted || t.names[i] == parquetfile.Rest) && json.Valid([]byte(cell)):
			t.row = append(t.row, cell...)
		default:
			t.row = codecs.AppendJSONString(t.row, plainText(cell))
		}
	}
	t.row[0] = '{'
	t.row = append(t.row, '}')
	return t.row, nil
}
