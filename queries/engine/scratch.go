package engine

import (
	"context"
	"errors"
	"strings"
	"time"

	"leat/codecs"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/spec"
	"leat/queries/stored/checkpoint"
)

// Output has the caller's callbacks for a run that stores nothing. They get the rows in the order in which a stored
// query would write them. A row is valid only during the call. An error ends the run. A nil function drops its rows.
type Output struct {
	Results, Late, DeadLetters func(row []byte) error
	// DeadLettersFirst puts the dead letters of each epoch before its other rows.
	DeadLettersFirst bool
	// Details makes Results receive each row merged with the details in its record headers, as codecs.AppendDetailed
	// writes it.
	Details bool
	// Committed, if not nil, is called after the rows of each epoch.
	Committed func() error
	// Warned, if not nil, is called at the end of the run if there are warnings.
	Warned func(spec.Warnings)
	// Steps, if not nil, is called at the end of the run, even after an error, with the totals of each plan step by
	// name. There are totals only for a plan made by Plan.Once.
	Steps func(map[string]StepTotal)
}

// StepTotal holds the row counts and the busy time of a plan step over a whole run. Time during which several workers
// ran the step counts once.
type StepTotal struct {
	In, Out int64
	Busy    time.Duration
}

func (o *Output) of(topic string) func([]byte) error {
	switch topic {
	case output.Results.Topic(scratchID):
		return o.Results
	case output.Late.Topic(scratchID):
		return o.Late
	case output.Dead.Topic(scratchID):
		return o.DeadLetters
	}
	return nil
}

// scratchID is the id of a query that is not stored.
const scratchID = "scratch"

// RunScratch runs a job that stores nothing: its output goes to out. It returns the checkpoint of
// the last epoch, also after an error. The fields ID, Owner, Shard, Topics and Docs of c are not
// used.
func RunScratch(
	ctx context.Context, c Config, topics bus.TopicReader, out Output,
) (last checkpoint.Checkpoint, err error) {
	s := &scratch{TopicReader: topics, output: out, next: map[string]log.Offset{}}
	s.clock, s.nowMs = c.Clock, c.NowMs
	c.ID, c.Owner, c.Topics, c.Docs, c.Transient = scratchID, scratchID, s, s, true
	err = runRecovered(ctx, c, out.Steps)
	if errors.Is(err, errOutputFailed) {
		err = s.outputErr
	}
	last, _, lost := checkpoint.Load(s, 0, scratchID)
	if err == nil {
		err = lost
	}
	return last, err
}

func runRecovered(ctx context.Context, c Config, steps func(map[string]StepTotal)) (err error) {
	defer func() {
		if p := recover(); fault.LogPanic(c.Options.Logger, "a run without logs", p) {
			err = fault.New(fault.Internal, "internal", "%v", p)
		}
	}()
	j := NewJob(c)
	err = j.Run(ctx)
	if steps != nil {
		totals := map[string]StepTotal{}
		j.epoch.StepTotals(func(name string, in, out int64, busy time.Duration) { totals[name] = StepTotal{in, out, busy} })
		steps(totals)
	}
	return err
}

// scratch implements bus.Topics and bus.Documents for a job that stores nothing. It keeps only the
// checkpoint. The job commits from one goroutine.
type scratch struct {
	bus.TopicReader

	output Output
	doc    bus.Doc
	next   map[string]log.Offset // end offsets of the job's output and state logs
	clock  bus.Clock
	nowMs  *int64 // the value of now(); nil for the time of clock

	outputErr error // the cause of errOutputFailed
}

// errOutputFailed replaces a retryable error from an Output, so that the job does not retry the epoch commit and
// deliver its rows twice.
var errOutputFailed = errors.New("the output has failed")

func ownLog(name string) bool {
	return strings.HasPrefix(name, "$") && strings.HasSuffix(name, "/"+scratchID)
}

// Topic implements bus.Topics.
func (s *scratch) Topic(name string) (bus.Topic, bool) {
	if ownLog(name) {
		return bus.Topic{Name: name, Partitions: 1, Internal: true}, true
	}
	return s.TopicReader.Topic(name)
}

// Partition implements bus.Topics.
func (s *scratch) Partition(topic string, p int32) (bus.Partition, error) {
	if ownLog(topic) {
		return bus.Partition{Next: s.next[topic]}, nil
	}
	at, err := s.TopicReader.Partition(topic, p)
	at.Delayed = 0 // these runs do not wait for open transactions
	return at, err
}

// Quiet implements bus.Topics. It is a stub, because scratch runs have no idle timeout.
func (s *scratch) Quiet(
	_ context.Context, topic string, p int32, spanMs int64,
) (leftMs int64, end log.Offset, err error) {
	at, err := s.Partition(topic, p)
	return spanMs, at.Next, err
}

// LogTimes implements bus.Topics. It returns only the value of now(), which a scratch run asks for at its start.
func (s *scratch) LogTimes(context.Context, string, int64) ([]bus.PartitionTime, error) {
	if s.nowMs != nil {
		return []bus.PartitionTime{{LogMs: *s.nowMs}}, nil
	}
	return []bus.PartitionTime{{LogMs: s.clock.Now().UnixMilli()}}, nil
}

// OffsetAtTime implements bus.Topics, if the topics of the run do.
func (s *scratch) OffsetAtTime(topic string, p int32, ms int64) (log.Offset, error) {
	index, ok := s.TopicReader.(interface {
		OffsetAtTime(string, int32, int64) (log.Offset, error)
	})
	if !ok {
		return 0, errors.ErrUnsupported
	}
	return index.OffsetAtTime(topic, p, ms)
}

// Lag implements bus.Topics. It counts offsets, because only the status of a stored query needs an exact number.
func (s *scratch) Lag(_ string, p bus.Partition, from log.Offset) (int64, error) {
	return int64(p.Next - from), nil
}

// CreateInternal implements bus.Topics. All topics exist already.
func (s *scratch) CreateInternal(_ context.Context, name string, _ uint64) (bus.Topic, error) {
	topic, _ := s.Topic(name)
	return topic, nil
}

// Barrier implements bus.Topics. There is nothing to wait for.
func (s *scratch) Barrier(ctx context.Context, _ uint64, _ ...string) error { return ctx.Err() }

// Doc implements bus.Documents. The only document is the checkpoint.
func (s *scratch) Doc(uint64, string) (bus.Doc, error) { return s.doc, nil }

// Docs implements bus.Documents. A job lists no documents.
func (s *scratch) Docs(uint64, string) ([]bus.Doc, error) { return nil, errors.ErrUnsupported }

// DocsChanged implements bus.Documents. Nobody else changes the checkpoint.
func (s *scratch) DocsChanged(uint64) <-chan struct{} { return nil }

// Transact implements bus.Documents.
func (s *scratch) Transact(_ context.Context, t bus.Txn) (bus.TxnResult, error) {
	result, err := s.apply(t)
	if err != nil && fault.Retryable(err) {
		s.outputErr, err = err, errOutputFailed
	}
	return result, err
}

func (s *scratch) apply(t bus.Txn) (bus.TxnResult, error) {
	var result bus.TxnResult
	isEarly := func(topic string) bool { return s.output.DeadLettersFirst && topic == output.Dead.Topic(scratchID) }
	for _, a := range t.Appends {
		if isEarly(a.Topic) {
			if err := s.eachRow(a.Block, s.output.DeadLetters); err != nil {
				return result, err
			}
		}
	}
	for _, a := range t.Appends {
		result.Bases = append(result.Bases, s.next[a.Topic])
		s.next[a.Topic] += log.Offset(a.Block.Count)
		if take := s.output.of(a.Topic); take != nil && !isEarly(a.Topic) {
			if err := s.eachRow(a.Block, take); err != nil {
				return result, err
			}
		}
	}
	for _, d := range t.Puts {
		d.Version = s.doc.Version + 1
		s.doc = d
		result.Versions = append(result.Versions, d.Version)
		if s.output.Committed != nil {
			if err := s.output.Committed(); err != nil {
				return result, err
			}
		}
	}
	return result, nil
}

func (s *scratch) eachRow(b log.Block, take func([]byte) error) error {
	records := b.Records(0, 0)
	for r, ok := records.Next(); ok; r, ok = records.Next() {
		row := r.Value
		if s.output.Details && len(r.Headers) > 0 {
			row = codecs.MergeDetails(nil, output.Details(r.Headers), row)
		}
		if err := take(row); err != nil {
			return err
		}
	}
	return records.Err()
}
