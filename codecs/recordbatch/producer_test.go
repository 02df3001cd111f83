package recordbatch_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/codecs/recordbatch"
)

func TestProducer(t *testing.T) {
	t.Parallel()
	batch := (&kmsg.RecordBatch{Magic: 2, ProducerID: 1 << 60, ProducerEpoch: 3, FirstSequence: 1 << 30}).AppendTo(nil)
	if id, epoch, sequence := recordbatch.Producer(batch); id != 1<<60 || epoch != 3 || sequence != 1<<30 {
		t.Errorf("producer %d, epoch %d, sequence %d", id, epoch, sequence)
	}
	if id, _, _ := recordbatch.Producer(batch[:len(batch)-1]); id >= 0 {
		t.Errorf("less than a header has producer %d", id)
	}
}
