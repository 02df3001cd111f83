package kafka

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/log/bus"
	"leat/log/bus/tiersettings"
)

func TestWarningsAboutTheObjectStore(t *testing.T) {
	for _, c := range []struct {
		name, value string
		hasStore    bool
		want        string
	}{
		{"remote.log.copy.disable", "true", true, ""},
		{"remote.storage.enable", "true", false, "--tier-to"},
		{"remote.storage.enable", "true", true, ""},
	} {
		warnings, err := CheckNamed(bus.TopicSettings{Named: bus.NamedSettings{c.name: c.value}}, 1<<20, c.hasStore)
		got := strings.Join(warnings, "\n")
		if err != nil || (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%+v: %q, %v", c, got, err)
		}
	}
}

// TestSettingsRefuseValuesWithoutEffect: no setting that Leat applies accepts a value that it would then ignore.
func TestSettingsRefuseValuesWithoutEffect(t *testing.T) {
	for _, s := range topicSettings(Limits{}, true) {
		if slices.ContainsFunc(storageSettings(), func(other setting) bool { return other.name == s.name }) {
			continue
		}
		for _, value := range []string{"1d", "-3", "1.5", strings.Repeat("1", maxSettingBytes+1)} {
			if _, err := CheckNamed(bus.TopicSettings{Named: bus.NamedSettings{s.name: value}}, 1<<20, true); err == nil {
				t.Errorf("%s=%.10s is accepted", s.name, value)
			}
		}
	}
}

func TestDisabledCopyingOverridesTier(t *testing.T) {
	for _, s := range []bus.TopicSettings{
		{Named: bus.NamedSettings{}}, {Named: bus.NamedSettings{tiersettings.Tier: "true"}},
		{Named: bus.NamedSettings{}, Tiering: bus.Tiering{Tier: bus.On}},
	} {
		for _, disabled := range []string{"true", "false"} {
			tiersettings.SetNamed(&s, tiersettings.CopyDisabled, disabled)
			if (tiersettings.Of(s).Tier == bus.Off) != (disabled == "true") {
				t.Errorf("%+v gives %+v", s, tiersettings.Of(s))
			}
		}
	}
}

// tieredNode shows all partitions with records in the object store.
type tieredNode struct{ Node }

func (n tieredNode) LatestPartition(ctx context.Context, topic string, partition int32) (bus.Partition, error) {
	p, err := n.Node.LatestPartition(ctx, topic, partition)
	p.TieredBytes = 1
	return p, err
}

// TestDeleteOnDisable: a change after which Kafka would delete the remote records is refused, because they would stay.
func TestDeleteOnDisable(t *testing.T) {
	t.Parallel()
	c := newRig(t, func(s *Server) { s.config.Node = tieredNode{s.config.Node} }).dial(t, "boss")
	for _, step := range []struct {
		name, value string
		refused     bool
	}{
		{deleteOnDisable, "true", false}, {tiersettings.Tier, "false", true}, {tiersettings.CopyDisabled, "true", false},
		{deleteOnDisable, "false", false}, {tiersettings.Tier, "false", false}, {deleteOnDisable, "true", true},
	} {
		q := example(kmsg.IncrementalAlterConfigs, 1, "payroll", "").(*kmsg.IncrementalAlterConfigsRequest)
		q.Resources[0].Configs = []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: step.name, Value: &step.value}}
		if codes := errorCodes(c.must(q)); slices.Contains(codes, kerr.InvalidConfig.Code) != step.refused {
			t.Errorf("%+v: %v", step, codes)
		}
	}
}
