package kafka

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/api/kafka/assignment"
	"leat/log/bus"
)

// described is a setting in an answer. Its synonyms are the values that it has on each level, the one that applies
// first.
type (
	described = kmsg.DescribeConfigsResponseResourceConfig
	synonym   = kmsg.DescribeConfigsResponseResourceConfigConfigSynonym
)

// describedBytes is about the memory of a described setting with its synonyms, without the text of its value.
const describedBytes = 400

// electionWait is how long a batch or a read of settings waits for a leader. An election takes less.
const electionWait = 3 * time.Second

// describeConfigs answers DescribeConfigs: the settings of topics and of nodes. Other resources have none.
func (r *call) describeConfigs(q *kmsg.DescribeConfigsRequest) (*kmsg.DescribeConfigsResponse, error) {
	// The client may have made a change through another node. Without a majority, it gets what this node has.
	ctx, cancel := context.WithTimeout(r.ctx, electionWait)
	defer cancel()
	_ = r.server.config.Node.Confirm(ctx, bus.MetaShard)
	answer := kmsg.NewPtrDescribeConfigsResponse()
	for _, asked := range q.Resources {
		var values []described
		var err error
		switch asked.ResourceType {
		case kmsg.ConfigResourceTypeTopic:
			values, err = r.settingsOfTopic(asked.ResourceName)
		case kmsg.ConfigResourceTypeBroker:
			values, err = r.settingsOfNode(asked.ResourceName)
		}
		out := kmsg.DescribeConfigsResponseResource{
			ResourceType: asked.ResourceType, ResourceName: asked.ResourceName,
			ErrorCode: codeOf(err), ErrorMessage: messageOf(err),
		}
		for _, s := range values {
			if !q.IncludeSynonyms {
				s.ConfigSynonyms = nil
			}
			if len(asked.ConfigNames) == 0 || slices.Contains(asked.ConfigNames, s.Name) {
				out.Configs = append(out.Configs, s)
			}
		}
		if err := r.chargeSettings(out.Configs); err != nil {
			return nil, err
		}
		answer.Resources = append(answer.Resources, out)
	}
	return answer, nil
}

// chargeSettings reserves the memory for settings in the response.
func (r *call) chargeSettings(values []described) error {
	bytes := 0
	for _, s := range values {
		bytes += describedBytes + len(*s.Value)
	}
	return r.charge(bytes)
}

func (r *call) settingsOfTopic(name string) ([]described, error) {
	if err := r.allow(name); err != nil {
		return nil, err
	}
	t, ok := r.server.config.Node.Topic(name)
	if !ok || t.Internal {
		return nil, errNoTopic(name)
	}
	own, err := r.server.config.Node.Settings(name)
	if err != nil {
		return nil, err
	}
	return r.server.describeSettings(own, t.Packs)
}

// describeSettings returns the effective settings of a topic. own has the topic's overrides. If packs (see
// bus.Topic.Packs) is false, compression.type defaults to uncompressed.
func (s *Server) describeSettings(own bus.TopicSettings, packs bool) (values []described, err error) {
	all, err := s.config.Node.Settings("*")
	if err != nil {
		return nil, err
	}
	for i := range s.settings {
		setting := &s.settings[i]
		levels := setting.defaults(all)
		if setting.name == compressionType && !packs {
			levels[0].Value = new(uncompressed)
		}
		if value, isSet := setting.own(own); isSet {
			levels = slices.Insert(levels, 0,
				synonym{Name: setting.name, Value: &value, Source: kmsg.ConfigSourceDynamicTopicConfig})
		}
		if len(levels) > 0 {
			values = append(values, describeLevels(setting.name, setting.kind, levels))
		}
	}
	return values, nil
}

// defaults returns the values that a topic inherits, given the policy for all topics.
func (s *setting) defaults(all bus.TopicSettings) (levels []synonym) {
	name := cmp.Or(s.nodeName, s.name)
	if value, isSet := s.own(all); isSet {
		levels = append(levels, synonym{Name: name, Value: &value, Source: kmsg.ConfigSourceDynamicDefaultBrokerConfig})
	}
	if s.usual != "" || s.kind == wordList {
		levels = append(levels, synonym{Name: name, Value: &s.usual, Source: kmsg.ConfigSourceDefaultConfig})
	}
	return levels
}

func describeLevels(name string, kind kmsg.ConfigType, levels []synonym) described {
	return described{
		Name: name, ConfigType: kind, Value: levels[0].Value, Source: levels[0].Source,
		IsDefault: levels[0].Source == kmsg.ConfigSourceDefaultConfig, ConfigSynonyms: levels,
	}
}

// settingsOfNode returns the settings of the node with an ID. The name "" stands for the whole cluster, which has only
// what the policy for all topics sets. None of them can be changed over this protocol.
func (r *call) settingsOfNode(name string) (values []described, err error) {
	all, err := r.server.config.Node.Settings("*")
	if err != nil {
		return nil, err
	}
	for i := range r.server.settings {
		s := &r.server.settings[i]
		if _, isSet := s.own(all); s.nodeName != "" && (isSet || name != "") {
			values = append(values, describeLevels(s.nodeName, s.kind, s.defaults(all)))
		}
	}
	if name != "" {
		nodes := r.server.brokers.all()
		at := slices.IndexFunc(nodes, func(b broker) bool { return strconv.Itoa(int(b.id)) == name })
		if at < 0 {
			return nil, refuse(kerr.InvalidRequest.Code, "There is no node with the ID %.100q", name)
		}
		values = append(values, r.server.staticSettings(nodes[at])...)
	}
	for i := range values {
		values[i].ReadOnly = true
	}
	return values, nil
}

// staticSettings returns the settings of a node that are not defaults for topic settings. The limits are those of this
// node, because clients ask each node for its own.
func (s *Server) staticSettings(of broker) (values []described) {
	add := func(name string, kind kmsg.ConfigType, value string) {
		values = append(values, describeLevels(name, kind,
			[]synonym{{Name: name, Value: &value, Source: kmsg.ConfigSourceStaticBrokerConfig}}))
	}
	add("auto.create.topics.enable", truth, strconv.FormatBool(s.config.AutoCreate))
	add("broker.id", whole, strconv.Itoa(int(of.id)))
	add("connections.max.idle.ms", long, strconv.FormatInt(s.limits.IdleTimeout.Milliseconds(), 10))
	add("default.replication.factor", whole, strconv.Itoa(s.replicationFactor()))
	add("delete.topic.enable", truth, "true")
	add("fetch.max.bytes", whole, strconv.Itoa(s.limits.AnswerBytes))
	add("group.consumer.assignors", wordList, assignment.Uniform+","+assignment.Range)
	add("group.consumer.session.timeout.ms", whole, strconv.FormatInt(s.limits.ConsumerSession.Milliseconds(), 10))
	add("group.coordinator.rebalance.protocols", wordList, "classic,consumer")
	add("log.cleaner.enable", truth, "true")
	add("node.id", whole, strconv.Itoa(int(of.id)))
	add("num.partitions", whole, strconv.Itoa(s.limits.DefaultPartitions))
	add("offsets.topic.replication.factor", kmsg.ConfigTypeShort, strconv.Itoa(s.replicationFactor()))
	if s.config.HasStore {
		add("remote.log.storage.system.enable", truth, "true")
	}
	add("socket.request.max.bytes", whole, strconv.Itoa(s.limits.RequestBytes))
	add("transaction.max.timeout.ms", whole, strconv.Itoa(bus.MaxTransactionMs))
	add("transaction.state.log.min.isr", whole, strconv.Itoa(s.replicationFactor()/2+1))
	add("transaction.state.log.replication.factor", kmsg.ConfigTypeShort, strconv.Itoa(s.replicationFactor()))
	return values
}

// replicationFactor returns how many nodes keep each partition.
func (s *Server) replicationFactor() int {
	const most = 3
	return min(max(len(s.config.Node.Members()), 1), most)
}
