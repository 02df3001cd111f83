package kafka

import (
	"bytes"
	"context"
	"fmt"

	"leat/codecs/recordbatch"
	"leat/log"
	"leat/log/bus"
	"leat/queries/source"
)

// batchBytes is the size of the records from which a writer is full.
const batchBytes = 2 << 20

// fenceKey returns the key of the shardReport, whose version fences all writes of a source in a shard.
func fenceKey(e *source.Entry) string { return bus.SourcePrefix(e.Spec.Name) + "shard" }

// shardReport says why partitions of a shard are not being copied.
type shardReport struct {
	Revision uint64            `json:"revision"`          // of the entry
	Error    string            `json:"error,omitempty"`   // concerns all partitions
	Waiting  map[string]string `json:"waiting,omitempty"` // by the name of the topic in Kafka
	// Causes has the same keys as Waiting. An old report lacks it.
	Causes map[string]source.WaitCause `json:"causes,omitempty"`
}

// writer stores the records of one shard together with their positions.
//
// Its first flush fences all earlier writers. Positions that are read after that change only through this writer, so
// each record is stored once. After an error the outcome is unknown, and the writer must not be used again.
type writer struct {
	host     *source.Host
	shard    uint64
	key      string
	version  uint64 // of the document with key; 0 before the first flush
	report   []byte
	reported bool

	// block has the records since the last call of advance. It lies in buffer as long as that has room.
	block    log.Block
	buffer   []byte
	packer   recordbatch.Packer // may have further records for block
	counted  int                // bytes of buffer and packer in the memory of the node
	txn      bus.Txn
	advanced []*partition // one for each of txn.Appends
	bytes    int          // of txn.Appends
}

func (w *writer) isFull() bool { return w.bytes+len(w.block.Bytes) >= batchBytes }

// advance assigns the records in block to a partition, whose position is at after them.
func (w *writer) advance(p *partition, at position) {
	if at != p.at {
		p.at = at
		w.add(p)
	}
}

// add makes the next flush write the position of a partition, and the records in block.
func (w *writer) add(p *partition) {
	w.packer.Finish(&w.block)
	// Even an empty append makes the transaction fail if the partition has left the shard.
	w.txn.Appends = append(w.txn.Appends, bus.Append{Topic: p.mirror.local, Partition: p.index, Block: w.block})
	w.txn.Puts = append(w.txn.Puts, bus.Doc{Key: bus.MirrorKey(p.topicID, p.index), Value: bus.EncodeDoc(p.at)})
	w.advanced = append(w.advanced, p)
	w.bytes += len(w.block.Bytes)
	w.block = log.Block{Bytes: w.block.Bytes[len(w.block.Bytes):]}
}

func (w *writer) setReport(r shardReport) {
	if text := bus.EncodeDoc(r); !bytes.Equal(text, w.report) {
		w.report, w.reported = text, false
	}
}

// flush stores the report and everything up to the last call of advance.
func (w *writer) flush(ctx context.Context) error {
	if w.reported && len(w.advanced) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, source.StepTime)
	defer cancel()
	txn := w.txn
	txn.Shard, txn.Frees = w.shard, w.bytes == 0 // the report has to be able to say that the disk is full
	txn.Puts = append(txn.Puts, bus.Doc{Key: w.key, Value: w.report})
	if w.version != 0 {
		txn.Fence = &bus.Fence{Key: w.key, Version: w.version}
	}
	result, err := w.host.Docs.Transact(ctx, txn)
	if err != nil {
		return fmt.Errorf("store records in shard %d: %w", w.shard, err)
	}
	for i, p := range w.advanced {
		p.end = result.Bases[i] + log.Offset(txn.Appends[i].Block.Count)
	}
	if wanted := min(2*w.bytes, batchBytes+batchBytes/8); cap(w.buffer) < min(w.bytes, wanted) {
		w.buffer = make([]byte, 0, wanted)
	}
	w.count(cap(w.buffer) + w.packer.MemoryBytes())
	w.version, w.reported = result.Versions[len(txn.Puts)-1], true
	w.txn, w.advanced, w.bytes, w.block = bus.Txn{}, w.advanced[:0], 0, log.Block{Bytes: w.buffer}
	return nil
}

// count sets how much the writer takes of the memory of the node.
func (w *writer) count(bytes int) {
	w.host.Memory.Add(int64(bytes - w.counted))
	w.counted = bytes
}
