package protocols

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/client"
	"leat/tests/kafkatest"
	"leat/tests/nodetest"
)

// kafkaConnection is an entry of --kafka.
type kafkaConnection struct {
	name     string
	login    *url.Userinfo
	listener kafkatest.Listener
	options  string
	refusal  string // a pattern for the error of a wrong connection
}

func (e *existingKafka) rightConnections() []kafkaConnection {
	ca, cert, key := e.kafka.Certificates()
	admin := url.UserPassword(kafkatest.Superuser, kafkatest.Password)
	return []kafkaConnection{
		{"plain", admin, kafkatest.SASL, "sasl=plain", ""},
		{"scram256", admin, kafkatest.SASL, "sasl=scram-sha-256", ""},
		{"scram512", admin, kafkatest.SASL, "sasl=scram-sha-512", ""},
		{"plain_tls", admin, kafkatest.SASLOverTLS, "sasl=plain&tls=1&ca=" + ca, ""},
		{"scram_tls", admin, kafkatest.SASLOverTLS, "sasl=scram-sha-512&tls=1&ca=" + ca, ""},
		{"mutual_tls", nil, kafkatest.MutualTLS, "tls=1&ca=" + ca + "&cert=" + cert + "&key=" + key, ""},
	}
}

// wrongConnections have neutral names, because an error quotes the name.
func (e *existingKafka) wrongConnections() []kafkaConnection {
	ca, _, _ := e.kafka.Certificates()
	admin := url.UserPassword(kafkatest.Superuser, kafkatest.Password)
	mistyped := url.UserPassword(kafkatest.Superuser, kafkatest.Password+"x")
	closed := e.kafka.Address(kafkatest.Closed)
	return []kafkaConnection{
		{"wrong1", mistyped, kafkatest.SASL, "sasl=plain", "password"},
		{"wrong2", mistyped, kafkatest.SASLOverTLS, "sasl=scram-sha-256&tls=1&ca=" + ca, "password"},
		{"wrong3", nil, kafkatest.SASL, "", "expects SASL"},
		{"wrong4", admin, kafkatest.Plaintext, "sasl=plain", "(?i)remove.*sasl"},
		{"wrong5", admin, kafkatest.SASLOverTLS, "sasl=plain", "add tls=1"},
		{"wrong6", nil, kafkatest.Plaintext, "tls=1", "TLS handshake"},
		{"wrong7", admin, kafkatest.SASLOverTLS, "sasl=plain&tls=1", "ca="},
		{"wrong8", nil, kafkatest.MutualTLS, "tls=1&ca=" + ca, "cert="},
		{"wrong9", nil, kafkatest.Misadvertised, "", "advertise.*" + closed},
		{"wrong10", nil, kafkatest.Closed, "", closed + ".*refused"},
	}
}

func (e *existingKafka) connectionFlags() []string {
	all := append(e.rightConnections(), e.wrongConnections()...)
	all = append(all, kafkaConnection{name: "prod"}, kafkaConnection{name: "half"},
		kafkaConnection{"limited", url.UserPassword(kafkatest.User, kafkatest.Password), kafkatest.SASL, "sasl=scram-sha-512", ""})
	var entries []string
	for _, c := range all {
		address := url.URL{Scheme: "kafka", User: c.login, Host: e.kafka.Address(c.listener), RawQuery: c.options}
		entries = append(entries, c.name+"="+address.String())
	}
	registries := "prod=" + e.registry.URL + ",half=http://" + e.kafka.Address(kafkatest.Closed)
	return []string{"--kafka", strings.Join(entries, ","), "--kafka-registry", registries}
}

// testLogins sends a record through a source and a sink with each way to log in.
func (e *existingKafka) testLogins(t *testing.T) {
	e.createTopic(t, "greetings", 1)
	e.produce(t, "greetings", 0, `{"n":1}`)
	for _, c := range e.rightConnections() {
		t.Run(c.name, func(t *testing.T) {
			e.post(t, "/sources", `{"name":%[1]q,"kafka":%[1]q,"topics":["greetings"]}`, c.name)
			e.post(t, "/queries", `{"name":%[1]q,"source":{"topic":"%[1]s.greetings"},"sink":{"kafka":%[1]q,"topic":%[1]q}}`, c.name)
			awaitValues(t, e.remote, c.name, `{"n":1}`)
		})
	}
}

// testACLs grants exactly the ACL that each refusal names. Once creation succeeds, records have to flow.
func (e *existingKafka) testACLs(t *testing.T) {
	e.createTopic(t, "guarded_in", 1)
	e.produce(t, "guarded_in", 0, `{"n":1}`)
	e.grantUntilCreated(t, "/sources", `{"name":"acl","kafka":"limited","topics":["guarded_in"]}`)
	e.grantUntilCreated(t, "/queries", `{"name":"guarded","source":{"topic":"acl.guarded_in"},"sink":{"kafka":"limited","topic":"guarded_out"}}`)
	awaitValues(t, e.remote, "guarded_out", `{"n":1}`)
	e.awaitStatus(t, "/sources/acl", `"state":"following"`, "leat-acl") // the group's ACL is only worth a warning
}

var missingACL = regexp.MustCompile(`lacks the ACLs? ([\w, ]+?) on the (topic|transactional ID) "([^"]+)"`)

func (e *existingKafka) grantUntilCreated(t *testing.T, path, spec string) {
	t.Helper()
	granted := map[string]bool{}
	for message := e.refusal(t, path, spec); message != ""; message = e.refusal(t, path, spec) {
		named := missingACL.FindStringSubmatch(message)
		if named == nil {
			t.Fatalf("the refusal names no ACL: %s", message)
		}
		operations, resource, prefix := named[1], kmsg.ACLResourceTypeTopic, named[3]
		if named[2] != "topic" {
			resource, prefix = kmsg.ACLResourceTypeTransactionalId, "leat-"
		}
		if granted[operations+prefix] {
			t.Fatalf("the refusal names an ACL that the user has: %s", message)
		}
		granted[operations+prefix] = true
		for _, word := range regexp.MustCompile(`[A-Z]\w+`).FindAllString(operations, -1) {
			operation, err := kmsg.ParseACLOperation(word)
			noError(t, err)
			noError(t, e.kafka.Allow(t.Context(), operation, resource, prefix))
		}
	}
	if len(granted) == 0 {
		t.Errorf("%s was created without any ACL", spec)
	}
}

func (e *existingKafka) testWrongConnections(t *testing.T) {
	e.createTopic(t, "unreached", 1)
	e.sql(t, `CREATE TABLE unsent (n int)`)
	for _, c := range append(e.wrongConnections(), kafkaConnection{name: "unknown", refusal: "limited.*prod"}) {
		e.expectRefusal(t, "/sources", `{"name":"refused","kafka":"`+c.name+`","topics":["unreached"]}`, c.refusal)
		e.expectRefusal(t, "/queries",
			`{"name":"refused","source":{"topic":"unsent"},"sink":{"kafka":"`+c.name+`","topic":"unreached"}}`, c.refusal)
	}
}

func (e *existingKafka) testWrongSpecs(t *testing.T) {
	e.createTopic(t, "input", 1)
	for subject, field := range map[string]string{"input-value": "long", "taken-value": "boolean"} {
		schema := client.Definition{Text: fmt.Sprintf(`{"type":"record","name":"R","fields":[{"name":"n","type":%q}]}`, field)}
		_, err := nodetest.Dial(t, e.registry.URL).Schemas().Register(t.Context(), subject, schema)
		noError(t, err)
	}
	e.post(t, "/sources", `{"name":"specs","kafka":"prod","topics":["input"]}`)
	e.expectRefusal(t, "/sources", `{"name":"refused","kafka":"prod","topics":["inptu"]}`, "inptu")
	e.expectRefusal(t, "/sources", `{"name":"refused","kafka":"half","topics":["input"]}`, "registry")
	for sink, want := range map[string]string{
		`"kafka":"prod","topic":"input"`:                  "its own results",
		`"kafka":"prod","topic":"taken","format":"avro"`:  "taken-value",
		`"kafka":"half","topic":"other","format":"avro"`:  "registry",
		`"kafka":"plain","topic":"other","format":"avro"`: "--kafka-registry",
	} {
		e.expectRefusal(t, "/queries", `{"name":"refused","source":{"topic":"specs.input"},"select":{"n":"n"},"sink":{`+sink+`}}`, want)
	}
	e.expectRefusal(t, "/queries", `{"name":"refused","source":{"topic":"specs.input","event_time":"n","max_delay":"5s"},
		"window":{"tumbling":"1m"},"aggregate":{"n":"count()"}}`, "max_out_of_orderness")
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), e.apacheClient(t))
	noError(t, err)
	for _, topic := range metadata.Topics {
		if name := *topic.Topic; name == "inptu" || name == "taken" || name == "other" {
			t.Errorf("a refused request has created the topic %s", name)
		}
	}
}

func (e *existingKafka) expectRefusal(t *testing.T, path, spec, pattern string) {
	t.Helper()
	if message := e.refusal(t, path, spec); !regexp.MustCompile(pattern).MatchString(message) {
		t.Errorf("%s: the refusal %q does not match %s", spec, message, pattern)
	}
}

// refusal posts a spec and returns the error message, or "" if the spec is accepted.
func (e *existingKafka) refusal(t *testing.T, path, spec string) string {
	t.Helper()
	_, err := e.http.Post(t.Context(), path, json.RawMessage(spec))
	refused, ok := errors.AsType[*client.Error](err)
	if !ok {
		noError(t, err)
		return ""
	}
	if refused.Status != http.StatusBadRequest && refused.Status != http.StatusUnprocessableEntity {
		t.Errorf("%s: status %d, want 400 or 422", spec, refused.Status)
	}
	checkNoPassword(t, string(refused.JSON))
	t.Logf("%s: %s", path, refused.Message)
	return refused.Message
}

func (e *existingKafka) testPasswords(t *testing.T) {
	for _, path := range []string{"/connections", "/sources", "/queries", "/definitions", "/metrics"} {
		body, err := e.http.Get(t.Context(), path, nil)
		noError(t, err)
		checkNoPassword(t, string(body))
	}
	checkNoPassword(t, e.Logs.String())
}

func checkNoPassword(t *testing.T, text string) {
	t.Helper()
	unescaped, _, _ := strings.Cut(kafkatest.Password, "/") // this part is the same in a URL
	if strings.Contains(text, unescaped) {
		t.Errorf("the password is in %s", text)
	}
}
