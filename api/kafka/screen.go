package kafka

import (
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/api/access"
	"leat/internal/fault"
)

// masked is put in front of the name of a topic that the token does not cover. No topic has such a name.
const masked = "\x00"

// handle runs the handler of a request. If the token is limited, it keeps other topics out of the handler's reach,
// whatever the handler checks by itself:
//
//   - Before the handler runs, each topic in the request that the token does not cover gets a name that no topic has.
//   - In the response, the entries for these topics get their names back and the code TOPIC_AUTHORIZATION_FAILED.
//     Entries for other topics that the token does not cover are removed.
//
// Both steps find topics by the names of the fields in package kmsg, so they apply to every call.
func (r *call) handle() (kmsg.Response, error) {
	if r.served.public || r.served.decode != nil || !r.rights.Limited(r.served.scope) {
		return r.served.handle(r, r.request)
	}
	var hidden []reflect.Value
	eachEntry(reflect.ValueOf(r.request).Elem(), func(entry reflect.Value, list string) bool {
		if name := topicOf(entry, list); name.IsValid() && !r.sees(name.String()) {
			_ = r.allow(name.String()) // for the audit log
			name.SetString(masked + name.String())
			hidden = append(hidden, name)
		}
		return true
	})
	response, err := r.served.handle(r, r.request)
	if err == nil {
		eachEntry(reflect.ValueOf(response).Elem(), r.screen)
	}
	for _, name := range hidden {
		name.SetString(strings.TrimPrefix(name.String(), masked))
	}
	return response, err
}

// screen turns the entry of a response for a masked topic into a refusal. It returns false if the entry is about a
// topic that the client must not learn of.
func (r *call) screen(entry reflect.Value, list string) (keep bool) {
	name := topicOf(entry, list)
	if !name.IsValid() || r.sees(name.String()) {
		return true
	}
	topic, asked := strings.CutPrefix(name.String(), masked)
	if !asked || entry.Kind() != reflect.Struct {
		return false
	}
	if field := entry.FieldByName("Topic"); field.Kind() == reflect.Pointer {
		field.Set(reflect.ValueOf(&topic)) // other entries may share the old string
	} else {
		name.SetString(topic)
	}
	message := messageOf(access.Forbidden(r.served.scope, fault.Clip(topic, maxTopicBytes)))
	refuse := func(part reflect.Value, _ string) bool {
		if part.Kind() != reflect.Struct {
			return true
		}
		if code := part.FieldByName("ErrorCode"); code.IsValid() && !isRefusal(int16(code.Int())) {
			code.SetInt(int64(kerr.TopicAuthorizationFailed.Code))
		}
		if text := part.FieldByName("ErrorMessage"); text.Kind() == reflect.Pointer {
			text.Set(reflect.ValueOf(message))
		}
		return true
	}
	refuse(entry, list)
	eachEntry(entry, refuse)
	return true
}

// isRefusal reports whether an error code says that the token does not allow something.
func isRefusal(code int16) bool {
	return code == kerr.TopicAuthorizationFailed.Code || code == kerr.GroupAuthorizationFailed.Code ||
		code == kerr.ClusterAuthorizationFailed.Code || code == kerr.TransactionalIDAuthorizationFailed.Code
}

// eachEntry calls visit for the structs and strings in all lists of a struct, at any depth, with the name of the list.
// It removes the entries for which visit returns false.
func eachEntry(message reflect.Value, visit func(entry reflect.Value, list string) (keep bool)) {
	for i := range message.NumField() {
		list := message.Field(i)
		if list.Kind() != reflect.Slice || list.Len() == 0 {
			continue
		}
		kind := list.Type().Elem().Kind()
		if kind != reflect.Struct && kind != reflect.String {
			continue
		}
		name, kept := message.Type().Field(i).Name, 0
		for j := range list.Len() {
			entry := list.Index(j)
			if !visit(entry, name) {
				continue
			}
			if kind == reflect.Struct {
				eachEntry(entry, visit)
			}
			if kept < j {
				list.Index(kept).Set(entry)
			}
			kept++
		}
		list.SetLen(kept)
	}
}

// topicOf returns the string with the topic that an entry of a list is about, or the zero Value if there is none.
func topicOf(entry reflect.Value, list string) reflect.Value {
	if entry.Kind() == reflect.String {
		if list == "Topics" || list == "TopicNames" {
			return entry
		}
		return reflect.Value{}
	}
	switch list {
	case "Partitions": // the most frequent entries never name a topic
		return reflect.Value{}
	case "Resources":
		if kind := entry.FieldByName("ResourceType"); kind.IsValid() && kind.Int() == int64(kmsg.ConfigResourceTypeTopic) {
			return reflect.Indirect(entry.FieldByName("ResourceName"))
		}
	}
	name := reflect.Indirect(entry.FieldByName("Topic"))
	if name.IsValid() && name.IsZero() {
		if id := entry.FieldByName("TopicID"); id.IsValid() && !id.IsZero() { // see findTopicByID
			return reflect.Value{}
		}
	}
	return name
}
