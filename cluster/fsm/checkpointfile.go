package fsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"leat/cluster/internal/durable"
	"leat/cluster/internal/wire"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/log"
)

// A checkpoint file, little endian:
//
//	0          8         12
//	+----------+---------+---------------------------- - - -
//	| LEATCKP2 | CRC32C  | body
//	+----------+---------+---------------------------- - - -
//
// The checksum covers the body: raft index, an unused string, raft index of the image (0 = there is none, the state
// begins empty), the offset of the state log that follows the image, the sync point of the state log, the number of
// partitions, for each its topic, number and sync point. Integers are uvarints, the string is preceded by its length,
// a sync point consists of segment, size, next offset and raft index.
//
// The string is written empty. Old files have the boot ID of the machine there.
//
// Format 1, which had the image at its end, is not supported.
const (
	checkpointMagic    = "LEATCKP2"
	oldCheckpointMagic = "LEATCKP1"
	checkpointHeader   = len(checkpointMagic) + 4
)

// checkpoint describes a consistent cut of a shard at a raft index: the image of the state, the part of the state log
// to apply to it, and how much of each file is durable. That is at least everything that the entries up to this index
// wrote.
type checkpoint struct {
	index      uint64
	image      imageRef
	stateSync  log.SyncPoint
	partitions []partitionSync
}

type partitionSync struct {
	id    state.PartitionID
	point log.SyncPoint
}

func (c *checkpoint) encode() []byte {
	dst := append([]byte(checkpointMagic), 0, 0, 0, 0)
	dst = wire.AppendBytes(wire.AppendUint(dst, c.index), "")
	dst = wire.AppendUint(wire.AppendUint(dst, c.image.index), c.image.next)
	dst = appendSyncPoint(dst, c.stateSync)
	dst = wire.AppendUint(dst, uint64(len(c.partitions)))
	for _, p := range c.partitions {
		dst = appendSyncPoint(state.AppendPartitionID(dst, p.id), p.point)
	}
	binary.LittleEndian.PutUint32(dst[len(checkpointMagic):], castagnoli(dst[checkpointHeader:]))
	return dst
}

func appendSyncPoint(dst []byte, p log.SyncPoint) []byte {
	dst = wire.AppendUint(wire.AppendUint(dst, p.Segment), p.SizeBytes)
	return wire.AppendUint(wire.AppendUint(dst, p.Next), uint64(p.RaftIndex))
}

func readSyncPoint(r *wire.Reader) log.SyncPoint {
	return log.SyncPoint{
		Segment: log.Offset(r.Uint()), SizeBytes: r.Int(), Next: log.Offset(r.Uint()),
		RaftIndex: log.RaftIndex(r.Uint()),
	}
}

func decodeCheckpoint(src []byte) (*checkpoint, error) {
	if bytes.HasPrefix(src, []byte(oldCheckpointMagic)) {
		return nil, fault.New(fault.Unsupported, "unknown_format", "it has format 1, this version reads 2")
	}
	if len(src) < checkpointHeader || !bytes.HasPrefix(src, []byte(checkpointMagic)) {
		return nil, errors.New("not a checkpoint file")
	}
	if castagnoli(src[checkpointHeader:]) != binary.LittleEndian.Uint32(src[len(checkpointMagic):]) {
		return nil, errors.New("the checksum does not match")
	}
	r := &wire.Reader{Rest: src[checkpointHeader:]}
	c := &checkpoint{index: r.Uint()}
	_ = r.String()
	c.image = imageRef{index: r.Uint(), next: log.Offset(r.Uint())}
	c.stateSync = readSyncPoint(r)
	for range r.Count() {
		id := state.ReadPartitionID(r)
		c.partitions = append(c.partitions, partitionSync{id: id, point: readSyncPoint(r)})
	}
	if r.Err == nil && len(r.Rest) > 0 {
		return nil, fmt.Errorf("%d bytes follow it", len(r.Rest))
	}
	return c, r.Err
}

func checkpointName(dir string) string { return filepath.Join(dir, "checkpoint") }

func (d *directory) readCheckpoint() (*checkpoint, error) {
	name := d.checkpoint()
	return durable.Mend(d.fs, name, func(data []byte) (*checkpoint, error) {
		c, err := decodeCheckpoint(data)
		switch {
		case err == nil:
			return c, nil
		case fault.KindOf(err) == fault.Unsupported:
			return nil, fmt.Errorf("checkpoint %s: %w", name, err)
		}
		return nil, fault.New(fault.Corrupt, "corrupt", "checkpoint %s: %w", name, err)
	})
}

// CheckpointBytes returns the size of the checkpoint file in the directory of a shard, 0 if there is none.
func CheckpointBytes(files log.FS, dir string) (int64, error) {
	f, err := files.Open(checkpointName(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	size, err := f.Size()
	return size, errors.Join(err, f.Close())
}
