package api

import (
	"net/http"
	"reflect"

	"leat/api/schemas"
	"leat/api/transport"
	"leat/internal/fault"
)

// call is what a route does, with the types of its body and its answer. The OpenAPI document is made from them.
type call struct {
	handle transport.Handler
	refuse func(*transport.Request, *fault.Error) error // see transport.Route.Refuse
	body   any                                          // a value of the type of a JSON body; []byte: any bytes; nil: none
	answer reflect.Type                                 // of a JSON answer; nil: none
	types  string                                       // media types of other answers, separated by spaces
	status string                                       // of an answer besides 200, "" = none
	bare   bool                                         // the body may be left out
	empty  string                                       // when the status is 204, "" = never
}

// answers returns the call of a handler whose result is the answer.
func answers[T any](handle func(*transport.Request) (T, error)) call {
	return answersAs(transport.TypeJSON, handle)
}

// registryAnswers is like answers, for calls of the schema registry.
func registryAnswers[T any](handle func(*transport.Request) (T, error)) call {
	return answersAs(schemas.ContentType, handle)
}

func answersAs[T any](contentType string, handle func(*transport.Request) (T, error)) call {
	return call{answer: reflect.TypeFor[T](), handle: func(req *transport.Request) error {
		value, err := handle(req)
		if err != nil {
			return err
		}
		return req.SendValue(http.StatusOK, contentType, value)
	}}
}

// answersTo is like answers, for a handler of requests whose body is an object with these members.
func answersTo[T any](body transport.Members, handle func(*transport.Request, *transport.Object) (T, error)) call {
	return answers(func(req *transport.Request) (answer T, err error) {
		o, err := req.ReadObject(body)
		if err != nil {
			return answer, err
		}
		return handle(req, o)
	}).reads(body)
}

// sends returns the call of a handler that sends its answer itself, a T as JSON.
func sends[T any](handle transport.Handler) call {
	return call{answer: reflect.TypeFor[T](), handle: handle}
}

// sendsText returns the call of a handler whose answers are not JSON but have these media types.
func sendsText(types string, handle transport.Handler) call {
	return call{handle: handle, types: types}
}

func (c call) reads(body any) call {
	c.body = body
	return c
}

// mayRead is like reads, for a body that may be left out.
func (c call) mayRead(body any) call {
	c.body, c.bare = body, true
	return c
}

// or adds media types to those of the answer.
func (c call) or(types string) call {
	c.types = types
	return c
}

func (c call) orEmpty(when string) call {
	c.empty = when
	return c
}

// continues marks a call that answers 202 if its work is not complete yet.
func (c call) continues() call {
	c.status = "202"
	return c
}

func (c call) creates() call {
	c.status = "201"
	return c
}
