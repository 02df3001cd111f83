package sim_test

import (
	"encoding/binary"
	"fmt"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/cmd/server"
	"leat/queries/source/store"
	"leat/tests/sim"
)

// registryScene has a proxy between the source and Kafka's registry.
type registryScene struct {
	*sourceScene
	requests atomic.Int64
	quota    atomic.Int64           // requests in each second; 0 for no limit
	denied   atomic.Pointer[string] // the registry does not know the paths with this prefix
}

func testRegistryScene(t *testing.T, nodes int, f func(*testing.T, *registryScene)) {
	const proxyIP = "127.0.9.1"
	sim.Test(t, func(t *testing.T, seed uint64) {
		s := &registryScene{sourceScene: newSourceScene(t, seed, nodes)}
		host := s.Net.Boot(proxyIP)
		listener, err := host.Listen(proxyIP + ":80")
		s.Must(err)
		proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.registry.Nodes()[0].Address(sim.HTTPPort)})
		proxy.Transport = &http.Transport{DialContext: host.DialContext, DisableKeepAlives: true}
		front := &http.Server{Handler: s.before(proxy)}
		go front.Serve(listener)
		defer host.Kill()
		defer front.Close()
		s.restart(func(settings *server.Settings) { settings.KafkaRegistries = "prod=http://" + proxyIP })
		f(t, s)
	})
}

func (s *registryScene) restart(change func(*server.Settings)) {
	sim.Kill(s.Nodes()...)
	for _, n := range s.Nodes() {
		change(&n.Settings)
	}
	s.StartAll()
}

func (s *registryScene) before(registry http.Handler) http.HandlerFunc {
	var second, served atomic.Int64
	return func(w http.ResponseWriter, r *http.Request) {
		s.requests.Add(1)
		if now := time.Now().Unix(); second.Swap(now) != now {
			served.Store(0)
		}
		switch denied, quota := s.denied.Load(), s.quota.Load(); {
		case quota > 0 && served.Add(1) > quota:
			w.WriteHeader(http.StatusTooManyRequests)
		case denied != nil && r.URL.Path != "/subjects" && strings.HasPrefix(r.URL.Path, *denied):
			w.WriteHeader(http.StatusNotFound)
			_, _ = io.WriteString(w, `{"error_code":40403,"message":"not found"}`)
		default:
			registry.ServeHTTP(w, r)
		}
	}
}

// rateDuring returns the requests a second that the registry gets during f.
func (s *registryScene) rateDuring(f func()) float64 {
	before, began := s.requests.Load(), time.Now()
	f()
	return float64(s.requests.Load()-before) / time.Since(began).Seconds()
}

func (s *registryScene) sendValue(topic, value string) {
	s.send(&kgo.Record{Topic: topic, Value: []byte(value)})
}

// wantValues waits until the copy of a topic has these values.
func (s *registryScene) wantValues(topic string, want ...string) {
	for i, r := range committedRecords(s.Cluster, "prod."+topic, len(want)) {
		if string(r.Value) != want[i] {
			s.Must(fmt.Errorf("record %d of %s has become %q, want %q", i, topic, r.Value, want[i]))
		}
	}
}

// TestKafkaSourceWithBinaryValues: only an ID of the topic is replaced. Other values are unchanged, or they wait.
func TestKafkaSourceWithBinaryValues(t *testing.T) {
	testRegistryScene(t, 1, func(t *testing.T, s *registryScene) {
		for _, name := range strings.Fields("a b c d e f") {
			registerSchema(s.Cluster, name+"-value", avroOfLongs(name), "")
		}
		other := registerSchema(s.registry, "orders-value", avroOfLongs("n"), "")
		ofType := registerSchema(s.registry, "shop.Thing", avroOfLongs("x", "n"), "")
		const local, negative = "\x00\x00\x00\x00\x05", "\x00\xff\x00\x00\x01abc"
		counts := []string{"\x00\x00\x00\x01\x2a\x05\xf2\x00", other + "abc", local + "abc", negative}
		for topic, values := range map[string][]string{
			"counts": counts, "retries": {other + "\x02"}, "typed": {ofType + "\x00\x80\x01"}, "lost": {local + "\x02"},
		} {
			s.kafka.CreateTopic(topic, 1)
			for _, v := range values {
				s.send(&kgo.Record{Topic: topic, Value: []byte(v), Timestamp: time.Now().Add(-time.Hour)})
			}
		}
		s.expect(201, "POST /sources", prodSpec(`"counts","retries","typed","lost"`))
		s.wantValues("counts", counts...)
		s.awaitTopic("retries", store.Waiting, "give the topic")
		s.awaitTopic("typed", store.Waiting, "give the topic")
		s.awaitTopic("lost", store.Waiting, "stands for another schema")

		const explicit = `{"topic":"retries","registry":true},{"topic":"typed","registry":true}`
		s.expect(200, "PUT /sources/prod", prodSpec(explicit))
		s.expect(200, "PUT /sources/prod", prodSpec(explicit+`,{"topic":"lost","registry":false}`))
		s.wantValues("lost", local+"\x02")
		for topic, want := range map[string]string{"retries": "1", "typed": "64"} {
			s.awaitTopic(topic, store.Following, "")
			s.wantNumbers(topic, want)
		}
	})
}

// TestKafkaSourceWithEmptyRegistry restarts the node too, which must not forget the IDs that it has copied.
func TestKafkaSourceWithEmptyRegistry(t *testing.T) {
	testRegistryScene(t, 1, func(t *testing.T, s *registryScene) {
		s.registry.Admin.Retry("PUT", "/config", `{"compatibility":"NONE"}`)
		for _, topic := range []string{"known", "values", "keys", "first"} {
			s.kafka.CreateTopic(topic, 1)
		}
		for _, name := range strings.Fields("a b c d e f") { // so that the IDs of the registries differ
			registerSchema(s.Cluster, name+"-value", avroOfLongs(name), "")
		}
		registerSchema(s.registry, "values-value", avroOfLongs("n"), "")
		registerSchema(s.registry, "keys-key", avroOfLongs("k"), "")
		s.expect(201, "POST /sources", prodSpec(`"known","values","keys","first"`))
		known := registerSchema(s.registry, "shop.Other", avroOfLongs("x", "n"), "")
		s.sendValue("known", known+"\x00\x02")
		s.wantNumbers("known", "1")

		s.denied.Store(new("/"))
		s.restart(func(*server.Settings) {})
		s.sendValue("known", known+"\x00\x04")
		s.sendValue("values", registerSchema(s.registry, "values-value", avroOfLongs("n", "y"), "")+"\x06\x00")
		s.sendValue("first", registerSchema(s.registry, "first-value", avroOfLongs("n", "z"), "")+"\x08\x00")
		key := registerSchema(s.registry, "keys-key", avroOfLongs("k", "l"), "")
		s.send(&kgo.Record{Topic: "keys", Key: []byte(key + "\x02\x02"), Value: []byte(`{"n":5}`)})
		s.awaitAnswer("/sources/prod", `"records":2`)
		for _, topic := range []string{"values", "keys", "first"} {
			s.awaitTopic(topic, store.Waiting, "may still be loading")
		}
		time.Sleep(time.Minute)
		s.denied.Store(nil)
		for topic, want := range map[string]string{"known": "1 2", "values": "3", "first": "4", "keys": "5"} {
			s.awaitTopic(topic, store.Following, "")
			s.wantNumbers(topic, want)
		}
		want := registerSchema(s.Cluster, "prod.keys-key", avroOfLongs("k", "l"), "") + "\x02\x02"
		if got := string(committedRecords(s.Cluster, "prod.keys", 1)[0].Key); got != want || strings.HasPrefix(want, key) {
			t.Errorf("the key with the frame %q has become %q, want %q", key, got, want)
		}
	})
}

// TestKafkaSourceGivesUpUnknownIDs has no evidence that the registry is complete, except for time.
func TestKafkaSourceGivesUpUnknownIDs(t *testing.T) {
	testRegistryScene(t, 1, func(t *testing.T, s *registryScene) {
		const unknown = "\x00\x00\x00\x00\x63\x02"
		s.registry.Admin.Retry("PUT", "/config", `{"compatibility":"NONE"}`)
		for _, topic := range []string{"none", "deleted", "lost"} {
			s.kafka.CreateTopic(topic, 1)
		}
		registerSchema(s.registry, "deleted-value", avroOfLongs("n"), "")
		for _, subject := range []string{"deleted-value", "lost-value"} {
			registerSchema(s.registry, subject, avroOfLongs("n", "y"), "")
		}
		s.send(
			&kgo.Record{Topic: "none", Value: []byte(unknown), Timestamp: time.Now().Add(-6 * time.Minute)},
			&kgo.Record{Topic: "none", Value: []byte(unknown)},
		)
		s.expect(201, "POST /sources", prodSpec(`"none","deleted","lost"`))
		s.denied.Store(new("/schemas/ids/2"))
		s.sendValue("deleted", unknown)
		s.sendValue("lost", unknown)
		if rate := s.rateDuring(func() { time.Sleep(4 * time.Minute) }); rate > 3 {
			t.Errorf("three waiting topics make %.1f requests a second", rate)
		}
		if none, deleted := s.copied("none", 0), s.copied("deleted", 0); none != 1 || deleted != 0 {
			t.Errorf("after four minutes, the copies have %d and %d records, want 1 and 0", none, deleted)
		}
		time.Sleep(time.Minute)
		s.wantValues("none", unknown, unknown)
		s.wantValues("deleted", unknown)
		s.awaitTopic("lost", store.Waiting, "If it has lost them")

		// Adding the topic again, as the reason advises, starts without the translations.
		s.expect(200, "PUT /sources/prod", prodSpec(`"none"`))
		s.denied.Store(new("/"))
		s.expect(200, "PUT /sources/prod", prodSpec(`"none","lost"`))
		s.wantValues("lost", unknown)
	})
}

func TestKafkaSourceSparesRegistry(t *testing.T) {
	testRegistryScene(t, 1, func(t *testing.T, s *registryScene) {
		s.registry.Admin.Retry("PUT", "/config", `{"compatibility":"NONE"}`)
		var topics []string
		for i := range 50 {
			topic := fmt.Sprint("t", i)
			s.kafka.CreateTopic(topic, 1)
			registerSchema(s.registry, topic+"-value", avroOfLongs(topic), "")
			topics = append(topics, `"`+topic+`"`)
		}
		s.quota.Store(200)
		s.expect(201, "POST /sources", prodSpec(strings.Join(topics, ",")))
		s.restart(func(*server.Settings) {})
		registerSchema(s.registry, "t20-value", avroOfLongs("later"), "")
		if rate := s.rateDuring(func() { time.Sleep(40 * time.Second) }); rate > 1.3 {
			t.Errorf("an idle source makes %.1f requests a second", rate)
		}
		s.expect(200, "GET /subjects/prod.t20-value/versions", "", "[1,2]")
	})
}

func TestKafkaSourceWithBinaryKeys(t *testing.T) {
	testRegistryScene(t, 1, func(t *testing.T, s *registryScene) {
		long := func(n int64) []byte { return binary.BigEndian.AppendUint64(nil, uint64(n)) }
		random := func(int64) []byte { return long(1e10 + s.Rand.Int64N(1e12)) }
		cases := []struct {
			topic string
			key   func(i int64) []byte
		}{
			{"random", random},
			{"ascending", func(i int64) []byte { return long(1e10 + i<<24) }},
			{"pairs", func(i int64) []byte { return append(random(i), long(i)...) }},
			{"mixed", random},
		}
		registerSchema(s.registry, "mixed-key", avroOfLongs("k"), "")
		for _, c := range cases {
			s.kafka.CreateTopic(c.topic, 2)
		}
		s.expect(201, "POST /sources", prodSpec(`"random","ascending","pairs","mixed"`))
		for _, c := range cases {
			rate := s.rateDuring(func() {
				for i := range int64(300) {
					s.send(&kgo.Record{Topic: c.topic, Partition: int32(i % 2), Key: c.key(i), Value: []byte("{}")})
					time.Sleep(50 * time.Millisecond)
				}
			})
			limit := 3.0
			if c.topic == "mixed" { // any key may have a new version of the subject
				limit = 8
			}
			if rate > limit {
				t.Errorf("%s keys make %.1f requests a second", c.topic, rate)
			}
			s.wantCopy(c.topic, 300)
		}
		key := registerSchema(s.registry, "random-key", avroOfLongs("a", "b", "c"), "") + "\x02\x02\x02"
		registerSchema(s.Cluster, "own-value", `"string"`, "")
		s.send(&kgo.Record{Topic: "random", Partition: 1, Key: []byte(key), Value: []byte("{}")})
		got := string(committedRecords(s.Cluster, "prod.random", 301)[300].Key)
		if want := registerSchema(s.Cluster, "prod.random-key", avroOfLongs("a", "b", "c"), "") + key[5:]; got != want {
			t.Errorf("a framed key among longs has become %q, want %q", got, want)
		}
	})
}
