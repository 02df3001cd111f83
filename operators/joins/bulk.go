package joins

import (
	"leat/codecs"
	"leat/operators/internal/entry"
)

// routeIntegers does the work of Route column by column, if the key is one integer and no row can be late. Otherwise it
// returns false, and the batch has to be routed row by row.
func (in *intake) routeIntegers(p *prepared, hashes []uint64) bool {
	b := in.batch
	if len(in.keys[in.side]) != 1 || len(b.Selected) == 0 {
		return false
	}
	for _, c := range in.cells[in.side] { // the first row usually shows if a column has other kinds
		if !entry.AddCellSizes([]int{0}, &b.Columns.Cols[c], b.Selected) {
			return false
		}
	}
	column := &b.Columns.Cols[in.keys[in.side][0]]
	kinds, nums, times, watermarks := column.Kinds, column.Nums, b.Times, b.Watermarks
	for _, row := range b.Selected {
		if !codecs.HasIntKey(kinds[row], nums[row]) || times[row] < watermarks[row] {
			return false
		}
	}
	p.places = codecs.Resize(p.places, len(b.Selected))
	places := p.places
	clear(places)
	for _, c := range in.cells[in.side] {
		if !entry.AddCellSizes(places, &b.Columns.Cols[c], b.Selected) {
			return false
		}
	}
	p.rows = codecs.Resize(p.rows, b.Rows)
	rows, end := p.rows, 0
	for i, row := range b.Selected {
		at, keyEnd := end, end+codecs.IntKeyBytes
		end, places[i] = keyEnd+places[i], keyEnd
		made := &rows[row]
		made.at, made.keyEnd, made.end, made.rank, made.pending = uint32(at), uint32(keyEnd), uint32(end), int32(i), false
	}
	if end > maxPrepared {
		return false
	}
	data := codecs.Resize(p.data, end)
	for i, row := range b.Selected {
		codecs.PutIntKey((*[codecs.IntKeyBytes]byte)(data[places[i]-codecs.IntKeyBytes:places[i]]), nums[row])
	}
	for _, c := range in.cells[in.side] {
		entry.PutCells(data, places, &b.Columns.Cols[c], b.Selected)
	}
	for _, row := range b.Selected {
		hashes[row] = codecs.KeyHash(data[rows[row].at:rows[row].keyEnd])
	}
	*p = prepared{data: data, rows: rows, places: places, kept: len(b.Selected)}
	return true
}

// addRun is share.add for the first prepared rows of a source partition, and returns their number. It takes those for
// which the last chunk has memory already.
func (in *intake) addRun(s *share, p *prepared, selected []int32) (n int, err error) {
	if len(s.chunks) == 0 {
		return 0, nil
	}
	c := s.chunks[len(s.chunks)-1]
	first, data := len(c.rows), c.data[:cap(c.data)]
	rows, end := c.rows[first:max(first, min(cap(c.rows), chunkRows, first+len(selected)))], uint32(len(c.data))
	times, order := in.batch.Times, in.batch.Order
	for ; n < len(rows) && end < chunkBytes; n++ {
		row := selected[n]
		made, r := &p.rows[row], &rows[n]
		next := end + made.end - made.at
		if made.pending || int(next) > len(data) {
			break
		}
		r.t, r.offset = times[row], order[row]
		r.at, r.keyEnd, r.end, r.gone, r.mark = end, end+made.keyEnd-made.at, next, false, unmarked
		end = next
	}
	rows = rows[:n]
	for i := 0; in.unordered && i < n; i++ {
		rows[i].t = in.timeOf(selected[i])
	}
	for i, row := range selected[:n] {
		size := copy(data[rows[i].at:rows[i].end], p.data[p.rows[row].at:])
		if err := in.batch.Charge(size); err != nil {
			return 0, err
		}
	}
	size := int64(int(end) - len(c.data))
	c.rows, c.data = c.rows[:first+n], data[:end]
	c.live += n
	s.bytes += int64(n)*rowBytes + size
	s.live += int64(n)*rowBytes + size
	s.written += int64(n)*entryBytes + size
	s.waiting.addAll(c, first)
	return n, nil
}
