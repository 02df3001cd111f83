package raftlog

import (
	"slices"

	pb "github.com/lni/dragonboat/v4/raftpb"
)

// maxStreams is how many payload files one save writes for a replica. Their syncs run concurrently.
const maxStreams = 8

// sizes are the least numbers of bytes for which a payload file is worth its costs.
type sizes struct {
	stream int // of one save in one file, which takes a sync
	piece  int // for which readers open the file
	block  int // on average in a piece; each block takes a system call
}

func leastSizes() sizes { return sizes{stream: 64 << 10, piece: 32 << 10, block: 8 << 10} }

// share has the blocks of one entry for one stream.
type share struct {
	entry  int
	blocks []Block
	bytes  int
}

// streamShares has the shares of a stream that a save writes to its payload file.
type streamShares struct {
	stream Stream
	shares []share
	bytes  int
}

// divide chooses the blocks of entries that go to payload files. find is Options.Blocks.
func (least sizes) divide(entries []pb.Entry, find func(*pb.Entry) []Block) (chosen []streamShares) {
	total := 0
	for i := range entries {
		total += len(entries[i].Cmd)
	}
	if total < least.stream {
		return nil
	}
	places := map[Stream]int{} // in chosen
	for i := range entries {
		if len(entries[i].Cmd) < least.piece {
			continue
		}
		for _, s := range sharesOf(i, find(&entries[i])) {
			if s.bytes < max(least.piece, len(s.blocks)*least.block) {
				continue
			}
			stream := s.blocks[0].Stream
			at, known := places[stream]
			if !known {
				at, places[stream], chosen = len(chosen), len(chosen), append(chosen, streamShares{stream: stream})
			}
			chosen[at].shares, chosen[at].bytes = append(chosen[at].shares, s), chosen[at].bytes+s.bytes
		}
	}
	chosen = slices.DeleteFunc(chosen, func(s streamShares) bool { return s.bytes < least.stream })
	slices.SortStableFunc(chosen, func(a, b streamShares) int { return b.bytes - a.bytes })
	return chosen[:min(len(chosen), maxStreams)]
}

// sharesOf groups the blocks of an entry by their streams.
func sharesOf(entry int, blocks []Block) (shares []share) {
	places := map[Stream]int{}
	for _, b := range blocks {
		at, known := places[b.Stream]
		if !known {
			at, places[b.Stream], shares = len(shares), len(shares), append(shares, share{entry: entry})
		}
		shares[at].blocks, shares[at].bytes = append(shares[at].blocks, b), shares[at].bytes+b.End-b.Start
	}
	return shares
}
