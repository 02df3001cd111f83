package recordbatch

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/log"
)

// Marker returns a control batch with an abort marker at an offset. Consumers do not deliver it, but move their
// position past it. An empty batch does not have that effect on librdkafka.
func Marker(offset log.Offset) []byte {
	key, value := kmsg.ControlRecordKey{Type: kmsg.ControlRecordKeyTypeAbort}, kmsg.EndTxnMarker{}
	record := appendRecord(nil, &log.Record{Key: key.AppendTo(nil), Value: value.AppendTo(nil)}, 0, 0)
	header := kmsg.RecordBatch{
		FirstOffset: int64(offset), Length: int32(headerBytes - lengthEnd + len(record)), PartitionLeaderEpoch: -1,
		Magic: magic, Attributes: flagTransactional | flagControl, FirstTimestamp: -1, MaxTimestamp: -1,
		FirstSequence: -1, NumRecords: 1, Records: record,
	}
	batch := header.AppendTo(nil)
	setChecksum(batch)
	return batch
}
