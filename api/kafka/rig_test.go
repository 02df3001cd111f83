package kafka

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"io"
	"log/slog"
	"net"
	"reflect"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/api/access"
	"leat/api/gate"
	"leat/cluster"
	"leat/cluster/retention"
	"leat/codecs/recordbatch"
	"leat/internal/testenv"
	"leat/log"
)

const (
	// rigTokens are the tokens of a rig, in the order in which the log numbers them.
	rigTokens      = "boss@admin:clerk@admin=shop.:watcher@metrics:other@consume=pay"
	rigConnections = 100
	rigBudget      = 32 << 20 // for requests, and again for responses
)

// rig is a server on a lone node, with the topics payroll and shop.orders.
type rig struct {
	*Server
	address string

	mu     sync.Mutex
	logged bytes.Buffer
}

// newRig starts a rig. If prepare is not nil, it can change the server before it runs.
func newRig(t testing.TB, prepare func(*Server)) *rig {
	t.Helper()
	return newRigWithReplays(t, prepare, nil)
}

func newRigWithReplays(t testing.TB, prepare func(*Server), replays retention.Replays) *rig {
	t.Helper()
	node, err := cluster.Open(t.Context(), cluster.Config{Dir: t.TempDir(), DataShards: 2, Unpacker: recordbatch.NewUnpacker(log.OS(), t.TempDir())})
	if err != nil {
		t.Fatal(err)
	}
	node.KeepForReplays(replays)
	run := func(stage func(context.Context) error) {
		ctx, cancel := context.WithCancel(context.Background())
		ended := make(chan error, 1)
		go func() { ended <- stage(ctx) }()
		t.Cleanup(func() {
			cancel()
			if <-ended != nil {
				t.Error("the node or the server has failed")
			}
		})
	}
	run(node.Run)
	testenv.Succeeds(t, "the node is ready", node.Ready)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	g, s := &rig{address: listener.Addr().String()}, node.Forwarding
	g.Server = New(Config{
		Node: struct {
			*cluster.Topics
			*cluster.Consumers
			*cluster.Documents
			*retention.Storage
			*cluster.Admin
			Transactions
			Leaders
		}{s.Topics, s.Consumers, s.Documents, s.Storage, s.Admin, s.Transactions, node.Leaders},
		Gate:    gate.New(parseTokens(t, rigTokens), gate.Limits{Connections: rigConnections, RequestBytes: rigBudget, ResponseBytes: rigBudget}),
		Address: g.address,
		Limits:  Limits{RequestBytes: 2 << 20, DefaultPartitions: 1}, Logger: slog.New(slog.NewJSONHandler(g, nil)),
	})
	if prepare != nil {
		prepare(g.Server)
	}
	run(func(ctx context.Context) error { return g.Run(ctx, listener) })
	g.createTopic(t, "payroll", 1)
	g.createTopic(t, "shop.orders", 1)
	return g
}

func parseTokens(t testing.TB, text string) access.Tokens {
	t.Helper()
	tokens, err := access.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return tokens
}

func (g *rig) createTopic(t testing.TB, name string, partitions int32) {
	t.Helper()
	q := example(kmsg.CreateTopics, 6, name, "").(*kmsg.CreateTopicsRequest)
	q.Topics[0].NumPartitions = partitions
	c := g.dial(t, "boss")
	defer c.Close()
	if codes := errorCodes(c.must(q)); len(codes) > 0 {
		t.Fatalf("create %s: %v", name, codes)
	}
}

// Write receives the log.
func (g *rig) Write(line []byte) (int, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.logged.Write(line)
}

// lines returns what has been logged since the last call.
func (g *rig) lines() (lines []map[string]any) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for text := range bytes.Lines(g.logged.Bytes()) {
		var line map[string]any
		_ = json.Unmarshal(text, &line)
		lines = append(lines, line)
	}
	g.logged.Reset()
	return lines
}

// used returns how much of both budgets is in use.
func (g *rig) used() int64 { return g.config.Gate.Requests.Used() + g.config.Gate.Responses.Used() }

// wire is a connection to a rig.
type wire struct {
	net.Conn
	t testing.TB
}

// dial connects, and logs in unless the token is "".
func (g *rig) dial(t testing.TB, token string) wire {
	t.Helper()
	inner, err := net.Dial("tcp", g.address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = inner.Close() })
	_ = inner.SetDeadline(time.Now().Add(testenv.Patience))
	c := wire{inner, t}
	if token != "" {
		c.must(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: plain})
		c.must(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00anybody\x00" + token)})
	}
	return c
}

// frame returns a request with its size and header.
func frame(q kmsg.Request) []byte {
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID("test")).AppendRequest(nil, q, 1)
}

// call sends a request. The error says that the connection has ended instead of an answer.
func (c wire) call(q kmsg.Request) (kmsg.Response, error) {
	if _, err := c.Write(frame(q)); err != nil {
		return nil, err
	}
	return c.receive(q)
}

func (c wire) receive(q kmsg.Request) (kmsg.Response, error) {
	var size [sizeBytes]byte
	if _, err := io.ReadFull(c, size[:]); err != nil {
		return nil, err
	}
	body := make([]byte, binary.BigEndian.Uint32(size[:]))
	if _, err := io.ReadFull(c, body); err != nil {
		return nil, err
	}
	a := q.ResponseKind()
	body = body[4:]
	if a.IsFlexible() && q.Key() != kmsg.ApiVersions.Int16() {
		body = body[1:]
	}
	return a, a.ReadFrom(body)
}

func (c wire) must(q kmsg.Request) kmsg.Response {
	c.t.Helper()
	a, err := c.call(q)
	if err != nil {
		c.t.Fatalf("%s: %v", kmsg.NameForKey(q.Key()), err)
	}
	return a
}

// example returns a request of any call, about partition 0 of a topic and about a group.
func example(key kmsg.Key, version int16, topic, group string) kmsg.Request {
	var block log.Block
	block.Add(nil, []byte("value"))
	records := block.Records(0, 1)
	batch, _ := recordbatch.Append(nil, &records, 1<<10)
	q := key.Request()
	fillFields(reflect.ValueOf(q).Elem(), map[string]any{
		"Topic": topic, "Topics": topic, "TopicNames": topic, "ResourceName": topic, "Partitions": int32(0),
		"Group": group, "Groups": group, "ResourceType": int8(kmsg.ConfigResourceTypeTopic), "Generation": int32(-1),
		"Records": batch, "Acks": int16(1), "TimeoutMillis": int32(30_000), "NumPartitions": int32(1),
		"Count": int32(2), "ReplicationFactor": int16(1), "PartitionMaxBytes": int32(1 << 20),
		"SessionTimeoutMillis": int32(60_000), "RebalanceTimeoutMillis": int32(60_000), "ProtocolType": "consumer",
		"TransactionalID": "shop.writer", "TransactionalIDs": "shop.writer", "TransactionTimeoutMillis": int32(60_000),
		"Metadata": (&kmsg.ConsumerMemberMetadata{Topics: []string{topic}}).AppendTo(nil),
	})
	q.SetVersion(version)
	return q
}

// fillFields sets the fields of a struct that have a value of a suitable type, and gives its lists one entry.
func fillFields(v reflect.Value, values map[string]any) {
	v.Addr().Interface().(interface{ Default() }).Default()
	for i := range v.NumField() {
		name, field := v.Type().Field(i).Name, v.Field(i)
		value := reflect.ValueOf(values[name])
		switch {
		case name == "Configs" || name == "ReplicaAssignment" || name == "Assignment" || name == "ForgottenTopics":
		case field.Kind() == reflect.Slice && field.Type().Elem().Kind() == reflect.Struct:
			field.Set(reflect.MakeSlice(field.Type(), 1, 1))
			fillFields(field.Index(0), values)
		case value.Kind() == field.Kind():
			field.Set(value.Convert(field.Type()))
		case field.Kind() == reflect.Slice && value.Kind() == field.Type().Elem().Kind():
			field.Set(reflect.Append(field, value))
		case field.Kind() == reflect.Pointer && value.Kind() == reflect.String:
			field.Set(reflect.ValueOf(new(value.String())))
		}
	}
}

// errorCodes returns the error codes at all levels of a response, other than 0.
func errorCodes(a kmsg.Response) (codes []int16) {
	var add func(reflect.Value)
	add = func(entry reflect.Value) {
		if code := entry.FieldByName("ErrorCode"); code.IsValid() && code.Int() != 0 {
			codes = append(codes, int16(code.Int()))
		}
		for _, part := range entriesOf(entry) {
			add(part)
		}
	}
	add(reflect.ValueOf(a).Elem())
	return codes
}

// multiply repeats the entries of the lists at a depth of a request, 0 being the outermost lists.
func multiply(q kmsg.Request, depth, times int) kmsg.Request {
	var repeat func(v reflect.Value, depth int)
	repeat = func(v reflect.Value, depth int) {
		for i := range v.NumField() {
			list := v.Field(i)
			if list.Kind() != reflect.Slice || list.Len() == 0 || list.Type().Elem().Kind() == reflect.Uint8 {
				continue
			}
			first := list.Index(0)
			if depth == 0 {
				for range times {
					list.Set(reflect.Append(list, first))
				}
			} else if first.Kind() == reflect.Struct {
				repeat(first, depth-1)
			}
		}
	}
	repeat(reflect.ValueOf(q).Elem(), depth)
	return q
}
