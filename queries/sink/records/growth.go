package records

import (
	"context"
	"errors"
	"fmt"

	"leat/codecs"
	"leat/internal/fault"
	"leat/log"
)

// growingFormat is a codecs.RowFormat that can follow the new fields and the wider types of the rows.
type growingFormat interface {
	// CanGrow reports whether the type of the rows has what the schema lacks for a refused row.
	CanGrow(row *codecs.Type, refusal *codecs.MemberError) bool
	// Grow returns the pin of a registered schema that has it, or "" if there can be none. obstacle may say why.
	Grow(ctx context.Context, row *codecs.Type, refusal *codecs.MemberError) (pin, obstacle string, err error)
	// Newest returns the pin of the newest version of the subject, or "" if the sink may not use another version.
	Newest(ctx context.Context) (pin string, err error)
}

// growth is the state with which an Encoder follows the schemas of the query's sources. None of it is saved: a new
// writer begins with the pinned schema, and finds the later one in the same way.
type growth struct {
	format growingFormat // nil if the schema cannot grow
	// widest is the type of the rows before the offset end; nil if it is unknown.
	widest *codecs.Type
	end    log.Offset
	// tried has the paths for which the present schema could not grow to widest, each with the reason or "".
	tried   map[string]string
	refusal *codecs.MemberError // of the row after the last one of Read, if grow has to handle it
	// knowsNewest means that the newest version of the subject has been looked up, and needsNewest that it has to be
	// for the row after the last one of Read.
	knowsNewest, needsNewest bool
}

// maxTried limits growth.tried, whose paths have the keys of maps.
const maxTried = 1024

// obstacle returns the refusal of a row if grow may remove it, and otherwise nil.
func (g *growth) obstacle(row log.Offset, refusal error) *codecs.MemberError {
	m, ok := errors.AsType[*codecs.MemberError](refusal)
	if !ok || g.format == nil {
		return nil
	}
	if _, tried := g.tried[m.Path]; row < g.end && (g.widest == nil || tried || !g.format.CanGrow(g.widest, m)) {
		return nil
	}
	return m
}

// explained returns the refusal of a row, with the reason why the schema could not grow to take it if that is known.
func (g *growth) explained(refusal error) error {
	if m, ok := errors.AsType[*codecs.MemberError](refusal); ok && g.tried[m.Path] != "" {
		return fmt.Errorf("%w, and %s", refusal, g.tried[m.Path])
	}
	return refusal
}

// refuseUnfilled says whether a writer refuses a row that lacks a field for which readers would get a zero.
func refuseUnfilled(values codecs.RowWriter, refuse bool) {
	if w, ok := values.(interface{ RefuseUnfilled(bool) }); ok {
		w.RefuseUnfilled(refuse)
	}
}

func isUnfilled(refusal error) bool {
	m, ok := errors.AsType[*codecs.MemberError](refusal)
	return ok && m.Unfilled
}

// KeepSchema makes Read refuse the rows before an offset that do not fit the present schema, without stopping.
func (e *Encoder) KeepSchema(before log.Offset) { e.growth.end, e.growth.knowsNewest = before, true }

// grow handles the refusal of the row at from. It either looks up the type of the rows before to, with which the next
// write decides again, or it switches to a schema that takes the row.
func (e *Encoder) grow(ctx context.Context, from, to log.Offset) error {
	g := &e.growth
	if from >= g.end {
		return e.loadWidest(ctx, to)
	}
	pin, obstacle, err := g.format.Grow(ctx, g.widest, g.refusal)
	if err != nil {
		return fmt.Errorf("write to topic %q: %w", e.config.Sink.Format.Topic, err)
	}
	if pin != "" && pin != e.config.Sink.Format.Pin {
		e.config.Sink.Format.Pin = pin
		return e.openFormat(ctx)
	}
	if len(g.tried) == maxTried {
		clear(g.tried)
	}
	g.tried[g.refusal.Path] = obstacle
	return nil
}

// addNewest offers refused rows to the newest version of the subject, so that registering a version ends a wait.
func (e *Encoder) addNewest(ctx context.Context) error {
	pin, err := e.growth.format.Newest(ctx)
	if err != nil {
		return fmt.Errorf("write to topic %q: %w", e.config.Sink.Format.Topic, err)
	}
	e.growth.knowsNewest = true
	if pin == "" {
		return nil
	}
	return e.addFallback(ctx, pin, e.config.Sink.Members)
}

// loadWidest looks up the type of the rows before an offset.
func (e *Encoder) loadWidest(ctx context.Context, end log.Offset) error {
	widest, err := e.config.WidestRowType(ctx)
	switch {
	case err == nil:
		e.growth.widest, e.rowType = widest, widest
	case fault.Retryable(err) || ctx.Err() != nil:
		return err
	default: // a version of a schema does not fit the query, so the earlier type stays
	}
	e.growth.end = end
	clear(e.growth.tried)
	return nil
}
