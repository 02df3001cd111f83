package api

import (
	"cmp"
	"fmt"

	"leat/api/transport"
	"leat/log/bus"
	"leat/log/bus/tiersettings"
)

// tierChange is the part of POST /broker/retention that concerns the object store.
type tierChange struct {
	values bus.Tiering
	names  []string // of the settings that the request has, even as null; see package tiersettings
}

func readTierChange(o *transport.Object) (c tierChange, err error) {
	if c.values.LocalMs, err = bound(o, "local_ms"); err != nil {
		return c, err
	}
	if c.values.LocalBytes, err = bound(o, "local_bytes"); err != nil {
		return c, err
	}
	if o.HasValue("tier") {
		c.values.Tier = tiersettings.ToggleOf(o.True("tier"))
	}
	for member, name := range map[string]string{
		"local_ms": tiersettings.LocalMs, "local_bytes": tiersettings.LocalBytes, "tier": tiersettings.Tier,
	} {
		if o.Has(member) {
			c.names = append(c.names, name)
		}
	}
	if o.Has("tier") { // it would override the new value
		c.names = append(c.names, tiersettings.CopyDisabled)
	}
	return c, nil
}

func (c *tierChange) apply(own *bus.TopicSettings) {
	for _, name := range c.names {
		tiersettings.Set(own, name, c.values)
	}
}

// asksToMove reports whether the client expects records to move.
func (c *tierChange) asksToMove() bool {
	v := c.values
	return v.Tier != bus.Off && (v.Tier == bus.On || v.LocalMs > 0 || v.LocalBytes > 0)
}

// tierWarnings says why the records of a topic, of a partition or of "*" stay on the disks.
func (h *retentionHandler) tierWarnings(topic string, partition int32) (warnings []string) {
	if h.tier().Place == "" {
		warnings = append(warnings, "this node has no object store, so records stay on the disks: "+
			"start all nodes with --tier-to")
	}
	t, exists := h.node.Topic(topic)
	if !exists {
		return warnings
	}
	// The change has succeeded, so a policy that cannot be read causes no warning.
	policy, _ := h.node.Retention(topic)
	settings, _ := h.node.Tiering(topic, partition)
	switch {
	case t.Owned || policy.Cleanup.Compacts():
		warnings = append(warnings, fmt.Sprintf("topic %q is compacted, so its records stay on the disks", topic))
	case settings.Tier == bus.Off:
		warnings = append(warnings, `records stay on the disks because of "tier":false, which was set earlier`)
	}
	return warnings
}

// OwnTiering has the settings for the object store that are set, as opposed to inherited. A limit of 0 means none.
type OwnTiering struct {
	LocalMs    *int64 `json:"local_ms,omitempty"`
	LocalBytes *int64 `json:"local_bytes,omitempty"`
	Tier       *bool  `json:"tier,omitempty"`
}

func ownTiering(t bus.Tiering) (own OwnTiering) {
	if t.LocalMs != 0 {
		own.LocalMs = new(max(0, t.LocalMs))
	}
	if t.LocalBytes != 0 {
		own.LocalBytes = new(max(0, t.LocalBytes))
	}
	if t.Tier != 0 {
		own.Tier = new(t.Tier == bus.On)
	}
	return own
}

// TopicTiering has the settings for the object store that apply to a topic. A limit of 0 means none.
type TopicTiering struct {
	LocalMs    int64 `json:"local_ms"`
	LocalBytes int64 `json:"local_bytes"` // of each partition
	Tier       bool  `json:"tier"`
}

func topicTiering(t bus.Tiering) TopicTiering {
	return TopicTiering{max(0, cmp.Or(t.LocalMs, bus.DefaultLocalMs)), max(0, t.LocalBytes), t.Tier != bus.Off}
}
