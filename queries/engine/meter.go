package engine

import (
	"math"

	"leat/queries/engine/internal/epochoutput"
)

// A Meter is called with a job's memory use in bytes, including state and buffers, after every few milliseconds of
// work. It may block to throttle the job, and an error from it ends the job. It is called concurrently.
type Meter func(bytes int64) error

// Estimates for the buffers of a job, in bytes.
const (
	meteredJobBytes    = 128 << 10
	meteredRecordBytes = 128 // counted twice: in the read buffer, and for the offset and time in a batch
	meteredCellBytes   = 32
	// maxForecastBytes limits the estimate of read buffers that do not exist yet. The job may never need them.
	maxForecastBytes = 2 << 20
	// outputCopies is the number of copies of the output: in the last operator, a worker, the epoch and its commit.
	outputCopies = 4
)

// jobMeter estimates the memory of a job for its Meter. Buffers are reused, so their sizes never fall.
type jobMeter struct {
	report  Meter // nil if there is none
	flow    *flow
	epoch   *epochoutput.Output
	workers *workers

	input, output int64 // bytes
}

// set reports the job's memory, given the size of its state. It adds a quarter for spare capacity and for growth.
func (m *jobMeter) set(state int64) error {
	return m.report(meteredJobBytes + m.input + m.output + state + state/4)
}

// noteInput reports the job's memory before each step of its loop, including the buffers that it is about to allocate.
func (m *jobMeter) noteInput() error {
	if m.report == nil {
		return nil
	}
	var allocated, forecast, batch int64
	for _, r := range m.flow.sources.Readers {
		rows := int64(max(0, r.Stop-r.Next))
		allocated += int64(r.BufferBytes())
		forecast += min(rows*meteredRecordBytes, int64(m.flow.options.ReadBytes))
		rowBytes := int64(meteredRecordBytes + meteredCellBytes*len(r.Source.Paths))
		batch = max(batch, min(rows, int64(m.flow.options.BatchRows))*rowBytes)
	}
	bytes := max(allocated, min(forecast, maxForecastBytes)) + batch
	if m.workers.areReadingAhead() {
		bytes += minFronts * batch
	}
	m.input = max(m.input, bytes)
	return m.flow.account.Report()
}

// With a Meter, a step of the job reads at most the size of the state divided by meteredStepDivisor, or
// minMeteredStepBytes if that is more.
const (
	meteredStepDivisor  = 8
	minMeteredStepBytes = 128 << 10
	// workerStepBytes is added to minMeteredStepBytes for each worker after the first, because short steps would leave
	// workers idle.
	workerStepBytes = 1 << 20
)

// stepBytes returns the maximum input of one step of the job. The limit is needed because the Meter learns of
// most state growth only after the step, and any number of jobs may be in a step at once.
func (m *jobMeter) stepBytes() int {
	if m.report == nil || !m.flow.stateful {
		return math.MaxInt
	}
	least := minMeteredStepBytes + (m.flow.options.Workers-1)*workerStepBytes
	return max(least, int(m.flow.account.SettledBytes()/meteredStepDivisor))
}

// noteOutput updates the estimated memory of the output. It is called when the epoch may have grown.
func (m *jobMeter) noteOutput() {
	if m.report != nil {
		m.output = max(m.output, outputCopies*int64(m.epoch.Bytes()))
	}
}
