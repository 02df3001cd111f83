package kafka

import (
	"crypto/rand"
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// initProducerID answers InitProducerId. The number is random, so it is never given twice, not even after a restore
// from a backup.
func (r *call) initProducerID(q *kmsg.InitProducerIDRequest) (*kmsg.InitProducerIDResponse, error) {
	answer := kmsg.NewPtrInitProducerIDResponse()
	if q.TransactionalID != nil {
		answer.ErrorCode = kerr.TransactionalIDAuthorizationFailed.Code
		answer.ProducerID, answer.ProducerEpoch = -1, -1
		return answer, nil
	}
	var random [8]byte
	_, _ = rand.Read(random[:]) // never fails
	answer.ProducerID = int64(binary.BigEndian.Uint64(random[:]) >> 1)
	return answer, nil
}
