package filerun

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"leat/codecs/recordfile"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/spec/sqltable"
)

const (
	chunkRows  = 4096
	chunkBytes = 256 << 10
	// heldBytes is the approximate size of the records that are read ahead of the job.
	heldBytes = 8 << 20
)

// fileTopic is a topic whose records are read from a file while the query runs. Record i, from 0, goes
// to partition i modulo their number.
//
// It keeps up to about heldBytes of records that the job has not read yet, and then waits. It
// does not wait while a partition is empty, because a job that needs that partition would not
// read the others. The job limits how far these get ahead.
//
// A topic that is joined with itself has a reader for each side. Records are dropped when all readers
// have read them. Those that only some have read are kept, about heldBytes of them in memory and the
// others in a temporary file.
type fileTopic struct {
	ambiguous ambiguities
	isTable   bool // the query reads it as one

	topic bus.Topic // all records have the time of its creation as their append time

	in *records // of the file, of run

	mu      sync.Mutex
	moved   sync.Cond // a chunk has been read, or stopped
	parts   []filePartition
	held    int // bytes of the chunks that no reader has read
	kept    int // bytes in memory of the chunks that only some have read
	spilled spill
	free    [][]byte
	reading bool // run is in a Read of the file, which may take long
	stopped bool
	sealed  bool
	ended   chan struct{} // closed at the end of run
}

type filePartition struct {
	filling log.Block // owned by run, or by the holder of mu while reading is true
	chunks  []chunk   // which some reader has not read
	readers []log.Offset
	next    log.Offset
	grown   chan struct{} // nil: no reader waits
}

// newFileTopic returns a fileTopic for a number of readers, which each read all partitions.
func newFileTopic(topic bus.Topic, readers int) *fileTopic {
	f := &fileTopic{topic: topic, ended: make(chan struct{})}
	f.moved.L = &f.mu
	f.divide(readers)
	return f
}

// divide makes the partitions of the topic. It is called before run.
func (f *fileTopic) divide(readers int) {
	f.parts = make([]filePartition, f.topic.Partitions)
	for i := range f.parts {
		f.parts[i].readers = make([]log.Offset, readers)
	}
}

// sample returns the first records, which run reads again.
func (f *fileTopic) sample() [][]byte { return f.in.readAhead(sqltable.SampleRows) }

var errStopped = errors.New("stopped")

// open detects the format of the file.
func (f *fileTopic) open(in io.Reader, kind recordKind, o recordfile.Options) (err error) {
	slow := &pausable{in: in}
	if !isRegular(in) {
		o.Pauses = slow.pauses
	}
	f.in, err = openRecords(&watchedReader{in: slow, fileTopic: f}, kind, o)
	return err
}

// within calls a function that reads files, but ends with the context even if reading blocks.
func within(ctx context.Context, read func() error) error {
	done := make(chan error, 1)
	go func() { done <- read() }() // abandoned if ctx ends
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// run reads the file to its end and seals the topic. It returns early after stop.
func (f *fileTopic) run() (err error) {
	defer close(f.ended)
	for i := 0; err == nil; i = (i + 1) % len(f.parts) {
		var record []byte
		if record, err = f.in.next(); err != nil {
			break
		}
		block := &f.parts[i].filling
		block.Add(nil, record)
		if block.Count >= chunkRows || len(block.Bytes) >= chunkBytes {
			err = f.publish(i)
		}
	}
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, context.Canceled):
		f.seal()
		return nil
	case errors.Is(err, errStopped):
		return nil
	}
	return err
}

// publish makes a chunk of the records collected for a partition, and waits for room.
func (f *fileTopic) publish(i int) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.cut(&f.parts[i])
	for f.held >= heldBytes && !f.starved() && !f.stopped {
		f.moved.Wait()
	}
	if f.stopped {
		return errStopped
	}
	return nil
}

func (f *fileTopic) starved() bool {
	for i := range f.parts {
		if f.parts[i].starved() {
			return true
		}
	}
	return false
}

// starved reports whether a reader has read all chunks.
func (p *filePartition) starved() bool { return slices.Contains(p.readers, p.next) }

func (f *fileTopic) cut(p *filePartition) {
	if p.filling.Count == 0 {
		return
	}
	var buf []byte
	if n := len(f.free); n > 0 {
		buf, f.free = f.free[n-1], f.free[:n-1]
	}
	frames := log.MemoryFrames(buf, p.next, f.topic.CreatedMs, p.filling)
	p.filling = log.Block{Bytes: p.filling.Bytes[:0]}
	p.chunks = append(p.chunks, chunk{frames: frames, base: p.next, unread: len(p.readers)})
	p.next = frames.Next()
	f.held += len(frames.Bytes())
	p.wake()
}

func (p *filePartition) wake() {
	if p.grown != nil {
		close(p.grown)
		p.grown = nil
	}
}

func (f *fileTopic) seal() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.sealed = true
	for i := range f.parts {
		f.cut(&f.parts[i])
		f.parts[i].wake()
	}
}

// stop ends run, except while a Read blocks. Nothing can be read after it.
func (f *fileTopic) stop() {
	f.mu.Lock()
	f.stopped = true
	f.spilled.close()
	reading := f.reading
	f.mu.Unlock()
	f.moved.Broadcast()
	if !reading {
		<-f.ended
	}
}

func (f *fileTopic) partition(p int32) (*filePartition, error) {
	if p < 0 || int(p) >= len(f.parts) {
		return nil, fault.New(fault.NotFound, "unknown_partition", "topic %q has no partition %d", f.topic.Name, p)
	}
	return &f.parts[p], nil
}

func (f *fileTopic) info(p int32) (bus.Partition, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	part, err := f.partition(p)
	if err != nil {
		return bus.Partition{}, err
	}
	f.hurry(part, part.starved())
	return bus.Partition{Partition: p, First: slices.Min(part.readers), Next: part.next, Sealed: f.sealed}, nil
}

// hurry publishes an incomplete chunk if reading the file takes long.
func (f *fileTopic) hurry(p *filePartition, needed bool) {
	if f.reading && needed {
		f.cut(p)
	}
}

// read returns the chunk that begins at from to a reader that has read everything before it, and reuses buf.
func (f *fileTopic) read(p int32, from log.Offset, buf []byte) (log.Frames, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	part, err := f.partition(p)
	if err != nil || from >= part.next {
		return log.Frames{}, err
	}
	reader := slices.Index(part.readers, from)
	if reader < 0 {
		return log.Frames{}, fault.New(fault.OutOfRange, "offset_out_of_range",
			"offset %d of %s/%d has been read, or is not the next one of %d", from, f.topic.Name, p, part.readers)
	}
	i, _ := slices.BinarySearchFunc(part.chunks, from, func(c chunk, at log.Offset) int { return cmp.Compare(c.base, at) })
	c := &part.chunks[i]
	frames, err := f.take(c, len(part.readers), buf)
	if err != nil {
		return log.Frames{}, fmt.Errorf("keep %s/%d for the other side of its join: %w", f.topic.Name, p, err)
	}
	part.readers[reader] = frames.Next()
	if c.unread--; c.unread == 0 { // and so it is the first
		*c = chunk{}
		part.chunks = part.chunks[1:]
	}
	f.moved.Broadcast()
	return frames, nil
}

func (f *fileTopic) wait(p int32, after log.Offset) (<-chan struct{}, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	part, err := f.partition(p)
	if err != nil {
		return nil, err
	}
	f.hurry(part, part.next <= after)
	if part.grown == nil {
		part.grown = make(chan struct{})
	}
	grown := part.grown
	if part.next > after || f.sealed {
		part.wake()
	}
	return grown, nil
}

// watchedReader sets fileTopic.reading while the file is being read.
type watchedReader struct {
	in        io.Reader
	fileTopic *fileTopic
}

func (w *watchedReader) Read(b []byte) (int, error) {
	if err := w.enter(); err != nil {
		return 0, err
	}
	n, err := w.in.Read(b)
	w.fileTopic.mu.Lock()
	defer w.fileTopic.mu.Unlock()
	w.fileTopic.reading = false
	return n, err
}

func (w *watchedReader) enter() error {
	f := w.fileTopic
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.stopped {
		return errStopped
	}
	f.reading = true
	for i := range f.parts {
		f.hurry(&f.parts[i], f.parts[i].grown != nil)
	}
	return nil
}

// fileTopics has the topics of a run. It implements bus.TopicReader.
type fileTopics map[string]*fileTopic

func (s fileTopics) of(name string) (*fileTopic, error) {
	if f := s[name]; f != nil {
		return f, nil
	}
	return nil, fault.New(fault.NotFound, "unknown_topic", "there is no input for topic %q", name)
}

// Topic implements bus.TopicReader.
func (s fileTopics) Topic(name string) (bus.Topic, bool) {
	if f := s[name]; f != nil {
		return f.topic, true
	}
	return bus.Topic{}, false
}

// Partition implements bus.TopicReader.
func (s fileTopics) Partition(topic string, p int32) (bus.Partition, error) {
	f, err := s.of(topic)
	if err != nil {
		return bus.Partition{}, err
	}
	return f.info(p)
}

// Read implements bus.TopicReader.
func (s fileTopics) Read(topic string, p int32, from log.Offset, _ int, buf []byte) (log.Frames, error) {
	f, err := s.of(topic)
	if err != nil {
		return log.Frames{}, err
	}
	return f.read(p, from, buf)
}

// Gaps implements bus.TopicReader. A file has none.
func (s fileTopics) Gaps(string, int32) (bus.Gaps, error) { return nil, nil }

// Wait implements bus.TopicReader.
func (s fileTopics) Wait(topic string, p int32, after log.Offset) (<-chan struct{}, error) {
	f, err := s.of(topic)
	if err != nil {
		return nil, err
	}
	return f.wait(p, after)
}

// ErrRead is wrapped by the error of a run whose input cannot be read.
var ErrRead = errors.New("read the input")

// start reads the files. The first error cancels the context, as its cause. finish stops them.
func (s fileTopics) start(ctx context.Context) (running context.Context, finish func()) {
	running, cancel := context.WithCancelCause(ctx)
	for name, f := range s {
		go func() { // finish stops it but does not wait, because it may be blocked in a read of a pipe
			if err := f.run(); err != nil {
				cancel(fmt.Errorf("%w of topic %q: %w", ErrRead, name, err))
			}
		}()
	}
	return running, func() {
		for _, f := range s {
			f.stop()
		}
		cancel(nil)
	}
}
