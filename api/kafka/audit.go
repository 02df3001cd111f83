package kafka

import (
	"encoding/json"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/api/access"
	"leat/api/gate"
	"leat/internal/fault"
)

// loggedBytes is how much of a name or of an entry of a request is written to the audit log.
const loggedBytes = 1 << 10

// audit writes a call to the audit log if it was refused because of its token, or needs the scope admin. One request
// can change many topics, so an administrative call gets a line for each entry of its response. response is nil if the
// handler has failed.
func (r *call) audit(response kmsg.Response) {
	refusal := r.refused.Load()
	if refusal != nil {
		r.auditRefusal(refusal)
	}
	if r.served.scope != access.Admin {
		return
	}
	request := reflect.ValueOf(r.request).Elem()
	asked := make(map[string]reflect.Value)
	for _, entry := range entriesOf(request) {
		asked[nameOf(entry)] = entry
	}
	var entries []reflect.Value
	whole := reflect.Indirect(reflect.ValueOf(response))
	if whole.IsValid() {
		entries = entriesOf(whole)
	}
	if !whole.IsValid() || len(entries) == 0 && refusal == nil {
		r.auditChange(request, "body", render(request))
	}
	for _, entry := range entries {
		code, name := firstError(entry), nameOf(entry)
		if isRefusal(code) && refusal != nil {
			continue
		}
		details := []any{"name", fault.Clip(name, loggedBytes), "result", "OK"}
		if code != 0 {
			details[3] = kerr.TypedErrorForCode(code).Message
		}
		// A setting that the node does not have may be the password of a broker.
		invalid := code == kerr.InvalidConfig.Code || code == kerr.InvalidRequest.Code
		if body := asked[name]; body.Kind() == reflect.Struct && !invalid {
			details = append(details, "body", render(body))
			delete(asked, name)
		}
		r.auditChange(request, details...)
	}
}

func (r *call) auditRefusal(refusal *fault.Error) {
	details := []any{}
	if refusal.Kind == fault.Forbidden {
		details = append(details, "reason", refusal.Message)
	}
	r.log(gate.Event{Refusal: refusal, Details: details})
}

func (r *call) auditChange(request reflect.Value, details ...any) {
	dry := request.FieldByName("ValidateOnly")
	reads := strings.HasPrefix(r.name(), "Describe") || strings.HasPrefix(r.name(), "List")
	r.log(gate.Event{ReadOnly: reads || dry.IsValid() && dry.Bool(), Details: details})
}

// log completes an event with the client and the call, and writes it to the audit log.
func (r *call) log(e gate.Event) {
	e.At, e.Token, e.From = time.Now(), r.token, r.RemoteAddr()
	e.Details = append([]any{"call", r.name(), "client", r.client}, e.Details...)
	r.server.config.Gate.Audit(r.ctx, r.server.config.Logger, e)
}

// name returns the name of the call for logs.
func (r *call) name() string {
	if r.served == nil {
		return "unknown"
	}
	return r.served.key.Name()
}

// entriesOf returns the elements of the lists that a struct has.
func entriesOf(message reflect.Value) (entries []reflect.Value) {
	for i := range message.NumField() {
		if list := message.Field(i); list.Kind() == reflect.Slice && list.Type().Elem().Kind() == reflect.Struct {
			for j := range list.Len() {
				entries = append(entries, list.Index(j))
			}
		}
	}
	return entries
}

// nameOf returns the topic, group or other resource that an entry is about.
func nameOf(entry reflect.Value) string {
	for _, field := range []string{"Topic", "ResourceName", "Group"} {
		if name := reflect.Indirect(entry.FieldByName(field)); name.Kind() == reflect.String {
			return name.String()
		}
	}
	if producer := entry.FieldByName("ProducerID"); producer.IsValid() {
		return "producer " + strconv.FormatInt(producer.Int(), 10)
	}
	return ""
}

// firstError returns the error code of an entry of a response, or else the first one among its own entries.
func firstError(entry reflect.Value) int16 {
	if code := entry.FieldByName("ErrorCode"); code.IsValid() && code.Int() != 0 {
		return int16(code.Int())
	}
	for _, part := range entriesOf(entry) {
		if code := firstError(part); code != 0 {
			return code
		}
	}
	return 0
}

// render returns an entry of a request as JSON for the log.
func render(entry reflect.Value) string {
	text, _ := json.Marshal(entry.Interface()) // the types of kmsg can always be encoded
	return fault.Clip(strings.ReplaceAll(string(text), `,"UnknownTags":{}`, ""), loggedBytes)
}
