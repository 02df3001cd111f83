package jsoncodec

import (
	"leat/codecs"
	"leat/codecs/internal/jsontext"
	"leat/codecs/packed"
)

// packer decodes the elements of an array into a packed array.
type packer struct {
	elements *Decoder
	builder  *packed.Builder
}

// newPacker returns nil unless array has element paths.
func newPacker(array codecs.Path) *packer {
	paths, ok := array.Elements()
	if !ok {
		return nil
	}
	p := &packer{elements: New(paths), builder: packed.NewBuilder(len(paths))}
	p.elements.cols, p.elements.marked = p.builder.Cols, true
	return p
}

// pack decodes the array at b[i] into the cell of n. depth is the nesting depth including this array.
func (d *Decoder) pack(b []byte, i int, n *node, depth int) int {
	e, builder := n.packer.elements, n.packer.builder
	builder.Begin()
	end := jsontext.Each(b, i, depth-1, &e.fault, func(_ []byte, _, at int) int {
		e.arena = e.arena[:0]
		end := e.element(b, at, depth)
		builder.Add()
		return end
	})
	if end < 0 {
		d.fault = e.fault
		return -1
	}
	d.set(n, codecs.Array, 0, builder.Finish(&d.arena).Str)
	return end
}
