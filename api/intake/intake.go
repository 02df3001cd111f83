// Package intake checks the settings of a topic that are in bus.Intake, for HTTP calls and for files of definitions.
package intake

import (
	"context"

	"leat/api/hook"
	"leat/codecs"
	"leat/codecs/formats"
	"leat/internal/fault"
	"leat/internal/feature"
	"leat/log/bus"
)

// Cluster knows the version of the cluster.
type Cluster interface {
	Require(ctx context.Context, f feature.Feature) error
}

// Checker has what the checks need to know about a node.
type Checker struct {
	Cluster Cluster
	Secrets hook.Secrets
}

// Check returns an error if a topic cannot get these settings. Those that stay as they are may be left out. schemas has
// the registry in which the topic's subject has to be.
func (c Checker) Check(ctx context.Context, topic string, in bus.Intake, schemas *formats.Library) error {
	if in == (bus.Intake{}) {
		return nil
	}
	if in.KeyField != "" {
		if _, err := codecs.ParsePath(in.KeyField); err != nil {
			return Invalid("/key_field", `"key_field" has to be a path like customer.id: %s`, fault.Clip(err.Error(), 200))
		}
	}
	if in.Webhook != nil {
		if err := c.Secrets.Check(in.Webhook); err != nil {
			return err
		}
	}
	if err := c.Cluster.Require(ctx, feature.Intake); err != nil || !in.EnforceSchema {
		return err
	}
	_, err := schemas.Enforcer(ctx, topic)
	return err
}

// Invalid returns the error for the setting at a JSON pointer.
func Invalid(pointer, format string, args ...any) error {
	return fault.New(fault.Invalid, "invalid_member", format, args...).With("pointer", pointer)
}
