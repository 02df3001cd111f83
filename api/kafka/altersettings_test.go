package kafka

import (
	"slices"
	"strings"
	"testing"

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
