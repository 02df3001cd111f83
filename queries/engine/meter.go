package engine

import "math"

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
	report        Meter // nil if there is none
	input, output int64 // bytes
}

// set reports the job's memory, given the size of its state. It adds a quarter for spare capacity and for growth.
func (m *jobMeter) set(state int64) error {
	return m.report(meteredJobBytes + m.input + m.output + state + state/4)
}

// meterInput reports the job's memory before each step of its loop, including the buffers that it is about to allocate.
func (j *Job) meterInput() error {
	m := &j.meter
	if m.report == nil {
		return nil
	}
	var allocated, forecast, batch int64
	for _, r := range j.flow.sources.Readers {
		rows := int64(max(0, r.Stop-r.Next))
		allocated += int64(r.BufferBytes())
		forecast += min(rows*meteredRecordBytes, int64(j.options.ReadBytes))
		rowBytes := int64(meteredRecordBytes + meteredCellBytes*len(r.Source.Paths))
		batch = max(batch, min(rows, int64(j.options.BatchRows))*rowBytes)
	}
	bytes := max(allocated, min(forecast, maxForecastBytes)) + batch
	if len(j.readAhead.active) > 0 {
		bytes += minFronts * batch
	}
	m.input = max(m.input, bytes)
	return j.account.Report()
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

// meteredStepBytes returns the maximum input of one step of the job. The limit is needed because the Meter learns of
// most state growth only after the step, and any number of jobs may be in a step at once.
func (j *Job) meteredStepBytes() int {
	if j.meter.report == nil || !j.flow.stateful {
		return math.MaxInt
	}
	return max(minMeteredStepBytes+(j.options.Workers-1)*workerStepBytes, int(j.account.SettledBytes()/meteredStepDivisor))
}

// meterOutput updates the estimated memory of the output. It is called when the epoch may have grown.
func (j *Job) meterOutput() {
	if m := &j.meter; m.report != nil {
		m.output = max(m.output, outputCopies*int64(j.epoch.Bytes()))
	}
}
