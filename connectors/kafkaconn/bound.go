package kafkaconn

import (
	"context"
	"math"

	"leat/codecs/formats"
	"leat/codecs/registry"
)

// Bound adapts r to package formats. Methods without a context send their requests with ctx.
func (r *Registry) Bound(ctx context.Context) formats.Registry { return boundRegistry{r, ctx} }

type boundRegistry struct {
	*Registry
	ctx context.Context
}

func (b boundRegistry) ByID(id int) (*registry.Schema, error) { return b.Schema(b.ctx, id, "") }

func (b boundRegistry) At(subject string, number int) (registry.Version, error) {
	return b.Version(b.ctx, subject, number, false)
}

func (b boundRegistry) Every(subject string) ([]registry.Version, error) {
	return b.Versions(b.ctx, subject)
}

func (b boundRegistry) SubjectsOf(id int) ([]string, error) { return b.Registry.SubjectsOf(b.ctx, id) }

// LastID returns the highest possible ID, so that each one is looked up.
func (boundRegistry) LastID(context.Context) (int, error) { return math.MaxInt32, nil }

// Changed never signals, because a remote registry announces no changes.
func (boundRegistry) Changed() (state uint64, next <-chan struct{}) { return 0, nil }
