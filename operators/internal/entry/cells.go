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
		case kind == codecs.String && len(text) < 0x80 && column.Nums[row] == 0:
			dst = append(append(dst, byte(kind), byte(len(text))), text...)
		case (kind == codecs.Int || kind == codecs.Float) && text == "":
			dst = binary.LittleEndian.AppendUint64(append(dst, byte(kind)), column.Nums[row])
		case kind <= codecs.Null && text == "":
			dst = append(dst, byte(kind))
		default:
			dst = AppendValue(dst, column.Value(row))
		}
	}
	return dst
}

// AddCellSizes adds the encoded size of the cell of rows[i] to each sizes[i]. It returns false if PutCells cannot write
// one of the cells. It can write plain numbers, nulls, and strings of less than 16 KiB, all without a detail.
func AddCellSizes(sizes []int, column *codecs.Column, rows []int32) (ok bool) {
	kinds, strs := column.Kinds, column.Strs
	for i, row := range rows[:len(sizes)] {
		switch kind, n := kinds[row], len(strs[row]); {
		case (kind == codecs.Int || kind == codecs.Float) && n == 0:
			sizes[i] += 9
		case kind == codecs.String && n < 1<<14 && column.Nums[row] == 0:
			sizes[i] += 2 + min(n>>7, 1) + n
		case kind <= codecs.Null && n == 0:
			sizes[i]++
		default:
			return false
		}
	}
	return true
}

// PutCells writes the cell of rows[i] at dst[places[i]], as AppendValue does, and advances that place. AddCellSizes
// must have accepted the cells.
func PutCells(dst []byte, places []int, column *codecs.Column, rows []int32) {
	for i, row := range rows[:len(places)] {
		kind, at := column.Kinds[row], places[i]
		switch {
		case kind == codecs.String:
			text := column.Strs[row]
			dst[at] = byte(kind)
			at += 1 + binary.PutUvarint(dst[at+1:], uint64(len(text)))
			places[i] = at + len(text)
			copy(dst[at:], text)
		case kind > codecs.Null:
			num, cell := column.Nums[row], (*[9]byte)(dst[at:at+9])
			places[i], cell[0] = at+9, byte(kind)
			binary.LittleEndian.PutUint64(cell[1:], num)
		default:
			places[i], dst[at] = at+1, byte(kind)
		}
	}
}

// ReadCells decodes the value at sources[i][places[i]] into consecutive cells of a column, from a row on, and advances
// the places. The cell of a source that has ended gets the kind lacking. The values must be valid; their texts are
// views.
func ReadCells(into *codecs.Column, from int, sources [][]byte, places []int, lacking codecs.Kind) {
	n := len(sources)
	kinds, nums, strs, places := into.Kinds[from:][:n], into.Nums[from:][:n], into.Strs[from:][:n], places[:n]
	for i := readIntegers(nums, kinds, strs, sources, places); i < n; i++ {
		src, at := sources[i], places[i]
		if at >= len(src) {
			kinds[i], nums[i], strs[i] = lacking, 0, ""
			continue
		}
		switch kind := codecs.Kind(src[at]); {
		case kind == codecs.Int || kind == codecs.Float:
			nums[i], places[i] = binary.LittleEndian.Uint64(src[at+1:at+9]), at+9
			if kinds[i] != kind || strs[i] != "" { // other processors keep the lines that are not written in their caches
				kinds[i], strs[i] = kind, ""
			}
		case kind == codecs.String && (src[at+1] < 0x80 || src[at+2] < 0x80): // a length of one or two bytes
			start, size := at+2, int(src[at+1])
			if size >= 0x80 {
				start, size = at+3, size&0x7F|int(src[at+2])<<7
			}
			strs[i], places[i] = unsafe.String(unsafe.SliceData(src), len(src))[start:start+size], start+size
			if kinds[i] != kind || nums[i] != 0 {
				kinds[i], nums[i] = kind, 0
			}
		default:
			r := Reader{Src: src[at:]}
			into.Set(from+i, r.Value())
			places[i] = len(src) - len(r.Src)
		}
	}
}

// readIntegers does the work of ReadCells as long as a plain integer replaces another, and returns the number of these
// cells. Its loop has no call, so its variables stay in registers.
//
//go:noinline
func readIntegers(nums []uint64, kinds []codecs.Kind, strs []string, sources [][]byte, places []int) int {
	kinds, strs, sources, places = kinds[:len(nums)], strs[:len(nums)], sources[:len(nums)], places[:len(nums)]
	for i, at := range places {
		src := sources[i]
		if uint(at) >= uint(len(src)) || src[at] != byte(codecs.Int) || kinds[i] != codecs.Int || strs[i] != "" {
			return i
		}
		nums[i], places[i] = binary.LittleEndian.Uint64(src[at+1:at+9]), at+9
	}
	return len(nums)
}
