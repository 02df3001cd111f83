// Package sink copies the logs of a query to other places. It has the contract that each kind of target implements, and
// the loop that drives them.
//
// Each kind of sink is a package, and package connectors lists them. Its Kind reads the field "sink" of a spec into a
// Target, and its Driver makes a Writer for that target.
//
// A Pump copies one log to one target, in order: each row exactly once, or at least once if the target cannot tell
// repeated rows. The target ensures this with a document that has its progress.
//
// Results are JSON, which lacks parts of Avro and Protobuf values, such as the branch of a union. If a sink stores
// typed values, the decoders attach those parts to the values as a codecs.Detail. Operators copy it with the value, and
// the last one moves it to a header of the result, from which the sink gives it to its encoder. Code that builds an
// object or an array keeps details with codecs.AppendElement.
package sink

import (
	"context"
	"fmt"
	"time"

	"leat/internal/fault"
	"leat/log"
	"leat/queries/node/admission"
	"leat/queries/output"
)

// Pump copies one log of a query to its sink.
type Pump struct {
	config     Config
	writer     Writer
	progressed bool
	sweeps     bool       // a sweep is due
	sweepsFrom log.Offset // once the rows before this offset have been written
	keyFields  *keyFields // nil unless keyless rows may follow, see keyless.go

	lease       *admission.Lease
	bufferBytes int64 // estimate of what a ClusterWriter keeps between writes
}

// New returns a pump. It does nothing before Run.
func New(c Config) *Pump {
	c.omitted = &Omitted{}
	return &Pump{config: c.withDefaults(), writer: c.NewWriter()}
}

// Progressed reports whether the pump has written something.
func (p *Pump) Progressed() bool { return p.progressed }

// Run copies until ctx ends or an error occurs. After any error, another pump may continue. A
// panic is returned as an error. It returns nil when everything before Config.End has been written.
func (p *Pump) Run(ctx context.Context) (err error) {
	defer func() {
		if r := recover(); fault.LogPanic(p.config.Logger, "a sink of query "+p.config.Name, r) {
			err = fault.New(fault.Internal, "internal", "write to a sink: %v", r)
		}
	}()
	p.lease = p.config.Admission.NewLease()
	defer p.lease.Close()
	if w, ok := p.writer.(Closer); ok {
		defer w.Close()
	}
	logs := p.config.Logs
	if err := output.Open(ctx, logs, p.config.LogTopic(), p.config.Shard); err != nil {
		return err
	}
	if err := logs.Barrier(ctx, p.config.Shard); err != nil {
		return fmt.Errorf("wait for the log to catch up: %w", err)
	}
	if err := p.writer.Open(ctx); err != nil {
		return err
	}
	if p.config.Retries.Staged {
		return p.yieldIfDue(ctx)
	}
	return p.copy(ctx)
}

// copy is Run with an open writer.
func (p *Pump) copy(ctx context.Context) error {
	if err := p.openSweep(ctx); err != nil {
		return err
	}
	if err := p.findOmitted(ctx); err != nil {
		return err
	}
	if err := p.findOutdated(ctx); err != nil {
		return err
	}
	for {
		own, err := p.config.Partition()
		if err != nil {
			return err
		}
		if rounds, err := p.hasRounds(); err != nil {
			return err
		} else if rounds {
			return p.copyRounds(ctx, p.writer.(RoundWriter))
		}
		if err := p.sweepIfReady(ctx); err != nil {
			return err
		}
		if next := min(own.Next, p.config.End); next > p.writer.Next() {
			if next, err = p.omitKeyless(ctx, next); err != nil {
				return err
			}
			if err := p.write(ctx, own, next); err != nil {
				return err
			}
			p.progressed = true
			p.config.Healthy()
			if err := p.yieldIfDue(ctx); err != nil {
				return err
			}
			continue
		}
		if err := p.writer.Rest(ctx); err != nil {
			return err
		}
		p.config.Healthy()
		if p.writer.Next() >= p.config.End {
			return nil
		}
		if err := p.yieldIfDue(ctx); err != nil {
			return err
		}
		if err := p.wait(ctx); err != nil {
			return err
		}
	}
}

func (p *Pump) wait(ctx context.Context) error {
	grown, err := p.config.Logs.Wait(p.config.LogTopic(), 0, p.writer.Next())
	if err != nil {
		return fmt.Errorf("wait for %s: %w", p.config.LogTopic(), err)
	}
	return p.await(ctx, grown)
}

// await waits for the events, one after the other. It returns sooner if a sweep, a retry or a verification is due.
func (p *Pump) await(ctx context.Context, events ...<-chan struct{}) error {
	var again, verify <-chan time.Time
	if p.sweeps {
		again = p.config.Clock.After(SweepEvery)
	}
	w, verifies := p.writer.(Verifier)
	if verifies {
		verify = w.NextVerification()
	}
	for _, event := range events {
		select {
		case <-event:
		case <-again:
			return nil
		case <-p.config.Retries.Changed:
			return nil
		case <-verify:
			return w.Verify(ctx)
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}
