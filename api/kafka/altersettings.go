package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/log/bus"
	"leat/log/bus/tiersettings"
)

// change is a change of one setting of a topic. Setting the value nil deletes it.
type change struct {
	name  string
	op    kmsg.IncrementalAlterConfigOp
	value *string
}

// maxSettingBytes is the length of the longest value. Older versions of DescribeConfigs cannot return a longer one.
const maxSettingBytes = math.MaxInt16

// editor applies changes to the settings of a topic.
type editor struct {
	known       []setting
	recordBytes int                // the limit of the node
	hasStore    bool               // see Config.HasStore
	topic       *bus.TopicSettings // its map is not nil
	warnings    map[string]string  // by the name of a setting, why it does not apply as the client may expect
}

// edit applies changes to settings. It returns the warnings, or an error for the first change that is refused.
func (s *Server) edit(topic *bus.TopicSettings, changes []change) (warnings map[string]string, err error) {
	e := editor{s.settings, s.limits.RecordBytes, s.config.HasStore, topic, make(map[string]string)}
	for _, c := range changes {
		if err := e.apply(c); err != nil {
			return nil, refuse(kerr.InvalidConfig.Code, "The setting %.100s cannot be %.100q: %v", c.name, orEmpty(c.value), err)
		}
	}
	return e.warnings, nil
}

// CheckNamed checks the named settings of a topic that a client gives at once, beside its retention policy. It refuses
// what AlterConfigs refuses.
func CheckNamed(topic bus.TopicSettings, recordBytes int, hasStore bool) (warnings []string, _ error) {
	known := topicSettings(Limits{RecordBytes: recordBytes}, hasStore)
	for _, name := range slices.Sorted(maps.Keys(topic.Named)) {
		edited := bus.TopicSettings{Retention: topic.Retention, Named: bus.NamedSettings{}}
		e := editor{known, recordBytes, hasStore, &edited, map[string]string{}}
		if err := e.apply(change{name: name, value: new(topic.Named[name])}); err != nil {
			return nil, fmt.Errorf("the setting %.100q cannot be %.100q: %w", name, topic.Named[name], err)
		}
		if edited.Retention != topic.Retention {
			e.warnings[name] = "it has no effect, because the retention policy of the topic decides"
		}
		if reason := e.warnings[name]; reason != "" {
			warnings = append(warnings, fmt.Sprintf("setting %q: %s", name, reason))
		}
	}
	return warnings, nil
}

func (e *editor) apply(c change) error {
	at := slices.IndexFunc(e.known, func(s setting) bool { return s.name == c.name })
	switch {
	case c.value == nil || c.op == kmsg.IncrementalAlterConfigOpDelete:
		// The name may be unknown: MirrorMaker deletes all settings that its source knows and the topic does not have.
		tiersettings.Set(e.topic, c.name, bus.Tiering{})
		if at >= 0 && e.known[at].field != nil {
			return e.known[at].field.set(&e.topic.Retention, nil)
		}
		return nil
	case at < 0:
		return errors.New("it is not known")
	}
	s := &e.known[at]
	switch {
	case c.op != kmsg.IncrementalAlterConfigOpAppend && c.op != kmsg.IncrementalAlterConfigOpSubtract:
		return e.set(s, *c.value)
	case s.kind == wordList:
		return e.changeList(s, c)
	}
	return errors.New("it is not a list, so APPEND and SUBTRACT do not apply")
}

// changeList appends items to a list or subtracts them. A topic without the setting begins with the default.
func (e *editor) changeList(s *setting, c change) error {
	value, isSet := s.own(*e.topic)
	if !isSet {
		value = s.usual
	}
	if len(*c.value) > maxSettingBytes {
		return e.set(s, *c.value) // which does not store it
	}
	items := splitList(value)
	for _, item := range splitList(*c.value) {
		if c.op == kmsg.IncrementalAlterConfigOpSubtract {
			items = slices.DeleteFunc(items, func(have string) bool { return have == item })
		} else if !slices.Contains(items, item) {
			items = append(items, item)
		}
	}
	return e.set(s, strings.Join(items, ","))
}

func (e *editor) set(s *setting, value string) error {
	if len(value) > maxSettingBytes {
		reason := fmt.Sprintf("its value has more than %d bytes", maxSettingBytes)
		if s.field != nil || s.check != nil {
			return errors.New(reason)
		}
		e.warnings[s.name] = reason + " and is ignored"
		return nil
	}
	value = s.normalize(value)
	switch {
	case s.field != nil:
		if err := s.field.set(&e.topic.Retention, &value); err != nil {
			return err
		}
		if stored, _ := s.field.get(e.topic.Retention); stored == value {
			delete(e.topic.Named, s.name)
			return nil
		}
	case s.check != nil:
		if err := s.check(value); err != nil {
			return err
		}
	default:
		if err := s.checkType(value); err != nil {
			e.warnings[s.name] = "its value has no effect: " + err.Error()
		}
	}
	tiersettings.SetNamed(e.topic, s.name, value)
	if s.name == tiersettings.Tier && value == "true" && !e.hasStore {
		e.warnings[s.name] = "records stay on the disks, because the node was started without --tier-to"
	}
	if s.name == largestBatch && e.topic.Named.Number(largestBatch, 0) > int64(e.recordBytes+batchOverhead) {
		e.warnings[s.name] = fmt.Sprintf("a record cannot have more than the %d bytes of --max-record-bytes", e.recordBytes)
	}
	return nil
}

// batchOverhead is about what a batch has besides its only record. Kafka's default limit is a MiB and 12 bytes.
const batchOverhead = 128

func (s *Server) warnAbout(topic string, warnings map[string]string) {
	for name, reason := range warnings {
		s.config.Logger.Warn("a topic setting may not work as expected", "topic", topic, "setting", name, "reason", reason)
	}
}

// alterConfigs answers AlterConfigs, which sets all settings of a topic: those that are missing get their default.
func (r *call) alterConfigs(q *kmsg.AlterConfigsRequest) (*kmsg.AlterConfigsResponse, error) {
	ctx, cancel := context.WithTimeout(r.ctx, r.server.limits.CallTimeout)
	defer cancel()
	answer := kmsg.NewPtrAlterConfigsResponse()
	for _, asked := range q.Resources {
		var changes []change
		for _, s := range r.server.settings {
			changes = append(changes, change{name: s.name})
		}
		for _, c := range asked.Configs {
			changes = append(changes, change{name: c.Name, value: c.Value})
		}
		err := r.changeSettings(ctx, asked.ResourceType, asked.ResourceName, changes, q.ValidateOnly)
		answer.Resources = append(answer.Resources, kmsg.AlterConfigsResponseResource{
			ResourceType: asked.ResourceType, ResourceName: asked.ResourceName,
			ErrorCode: r.controllerCode(err), ErrorMessage: messageOf(err),
		})
	}
	return answer, nil
}

// alterSomeConfigs answers IncrementalAlterConfigs.
func (r *call) alterSomeConfigs(q *kmsg.IncrementalAlterConfigsRequest) (*kmsg.IncrementalAlterConfigsResponse, error) {
	ctx, cancel := context.WithTimeout(r.ctx, r.server.limits.CallTimeout)
	defer cancel()
	answer := kmsg.NewPtrIncrementalAlterConfigsResponse()
	for _, asked := range q.Resources {
		var changes []change
		for _, c := range asked.Configs {
			changes = append(changes, change{c.Name, c.Op, c.Value})
		}
		err := r.changeSettings(ctx, asked.ResourceType, asked.ResourceName, changes, q.ValidateOnly)
		answer.Resources = append(answer.Resources, kmsg.IncrementalAlterConfigsResponseResource{
			ResourceType: asked.ResourceType, ResourceName: asked.ResourceName,
			ErrorCode: r.controllerCode(err), ErrorMessage: messageOf(err),
		})
	}
	return answer, nil
}

// errValidated ends a change that was only to be checked.
var errValidated = errors.New("the change is valid")

// changeSettings applies all changes to a topic or none. If validateOnly is true, it only checks them.
func (r *call) changeSettings(
	ctx context.Context, kind kmsg.ConfigResourceType, topic string, changes []change, validateOnly bool,
) error {
	if kind != kmsg.ConfigResourceTypeTopic {
		return refuse(kerr.InvalidRequest.Code, "Only topics have settings that can be changed here")
	}
	if err := r.mayChange(ctx, topic); err != nil {
		return err
	}
	var warnings map[string]string
	err := r.server.config.Node.ChangeSettings(ctx, topic, bus.AnyPartition, func(own *bus.TopicSettings) (err error) {
		asked := asksToDeleteObjects(own)
		if warnings, err = r.server.edit(own, changes); err == nil && !asked && asksToDeleteObjects(own) {
			err = r.checkNoObjects(ctx, topic)
		}
		if err != nil || !validateOnly {
			return err
		}
		if t, _ := r.server.config.Node.Topic(topic); t.Owned && own.Retention.Cleanup != bus.CleanupCompact {
			return bus.OwnedError(topic, bus.AlwaysCompacted)
		}
		if own.Retention.Cleanup.Compacts() {
			return cmp.Or(r.server.config.Node.CheckCompaction(ctx, topic), errValidated)
		}
		return errValidated
	})
	switch {
	case errors.Is(err, errValidated):
		return nil
	case err == nil:
		r.server.warnAbout(topic, warnings)
	}
	return err
}

// asksToDeleteObjects reports whether Kafka would delete the remote records of a topic with these settings.
func asksToDeleteObjects(s *bus.TopicSettings) bool {
	return s.Named[deleteOnDisable] == "true" && (s.Named[tiersettings.Tier] == "false" || s.Tiering.Tier == bus.Off)
}

// checkNoObjects refuses deleteOnDisable if a topic has records in the object store, because they would stay.
func (r *call) checkNoObjects(ctx context.Context, topic string) error {
	t, _ := r.server.config.Node.Topic(topic)
	for partition := range t.Partitions {
		p, err := r.server.config.Node.LatestPartition(ctx, topic, partition)
		if err != nil {
			return err
		}
		if p.TieredBytes > 0 {
			return refuse(kerr.InvalidConfig.Code, "%s does not delete the records in the object store. Set %s=true, and "+
				"delete them first with DeleteRecords: in partition %d, those before offset %d",
				deleteOnDisable, tiersettings.CopyDisabled, partition, p.Local)
		}
	}
	return nil
}
