package entry

import (
	"encoding/binary"
	"unsafe"

	"leat/codecs"
)

// AppendCells appends the cells that a row has in some columns, as AppendValue does.
func AppendCells(dst []byte, of *codecs.Columns, columns []int, row int) []byte {
	for _, c := range columns {
		column := &of.Cols[c]
		switch kind, text := column.Kinds[row], column.Strs[row]; {
		case kind == codecs.String && len(text) < 0x80:
			dst = append(append(dst, byte(kind), byte(len(text))), text...)
		case (kind == codecs.Int || kind == codecs.Float) && text == "":
			dst = binary.LittleEndian.AppendUint64(append(dst, byte(kind)), column.Nums[row])
		default:
			dst = AppendValue(dst, column.Value(row))
		}
	}
	return dst
}

// ReadCells decodes the first value of each source into consecutive cells of a column, from a row on, and removes it
// from the source. The cell of an empty source gets the kind lacking. The values must be valid; their texts are views.
func ReadCells(into *codecs.Column, from int, sources [][]byte, lacking codecs.Kind) {
	n := len(sources)
	kinds, nums, strs := into.Kinds[from:][:n], into.Nums[from:][:n], into.Strs[from:][:n]
	for i, src := range sources {
		if len(src) == 0 {
			kinds[i], nums[i], strs[i] = lacking, 0, ""
			continue
		}
		switch kind := codecs.Kind(src[0]); {
		case kind == codecs.Int || kind == codecs.Float:
			nums[i], sources[i] = binary.LittleEndian.Uint64(src[1:]), src[9:]
			if kinds[i] != kind || strs[i] != "" { // other processors keep the lines that are not written in their caches
				kinds[i], strs[i] = kind, ""
			}
		case kind == codecs.String && src[1] < 0x80:
			text := src[2 : 2+int(src[1])]
			strs[i], sources[i] = unsafe.String(unsafe.SliceData(text), len(text)), src[2+len(text):]
			if kinds[i] != kind || nums[i] != 0 {
				kinds[i], nums[i] = kind, 0
			}
		case kind == codecs.String && src[2] < 0x80: // a length of two bytes
			text := src[3 : 3+int(src[1]&0x7F)+int(src[2])<<7]
			kinds[i], nums[i], strs[i] = kind, 0, unsafe.String(unsafe.SliceData(text), len(text))
			sources[i] = src[3+len(text):]
		default:
			r := Reader{Src: src}
			into.Set(from+i, r.Value())
			sources[i] = r.Src
		}
	}
}
