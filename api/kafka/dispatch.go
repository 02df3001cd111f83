package kafka

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/api/access"
	"leat/api/gate"
	"leat/internal/fault"
)

const (
	// maxOther is the size of the largest request other than Produce.
	maxOther = 1 << 20
	// expansion bounds how many times its size a request takes when kmsg decodes it. The worst case is an array whose
	// elements have four bytes and a tag, for which kmsg makes a map.
	expansion = 128
	// maxClientName is how much of the name that a client gives itself is kept.
	maxClientName = 255
)

// errNoResponse is returned by the handler of a request for which the client expects no response.
var errNoResponse = errors.New("the request has no response")

// read receives and decodes a request. A client that has not logged in can send only small requests, and nothing but
// the calls of the login is decoded for it.
func (r *call) read(size int) error {
	_, loggedIn := r.server.config.Gate.Credentials().Login(r.login.token)
	switch {
	case size < 0 || size > r.server.limits.RequestBytes:
		return fmt.Errorf("its size of %d bytes is over the limit of %d, or the client speaks another protocol",
			size, r.server.limits.RequestBytes)
	case size > smallRequest && !loggedIn:
		return access.Unauthorized()
	case size > smallRequest && !r.keepSlot(): // an anonymous connection must not wait for memory
		return errClose
	}
	in, err := r.receive(size)
	if err != nil {
		return err
	}
	if r.login.raw {
		r.password = in
		return nil
	}
	header := kbin.Reader{Src: in}
	r.served, r.version, r.correlation = r.server.calls[kmsg.Key(header.Int16())], header.Int16(), header.Int32()
	if length := int(header.Int16()); length > 0 {
		name := header.Span(length)
		r.client = string(name[:min(len(name), maxClientName)])
	}
	r.credentials = r.server.config.Gate.Credentials()
	r.token = r.login.token
	r.rights, loggedIn = r.credentials.Login(r.token)
	switch {
	case !header.Ok():
		return errors.New("the header is cut short")
	case loggedIn && !r.keepSlot(): // without tokens, the first request counts as the login
		return errClose
	case !loggedIn && (r.served == nil || !r.served.public):
		return access.Unauthorized() // Kafka also closes the connection; clients report that they have to log in
	case r.served == nil:
		return fmt.Errorf("%s is not supported", kmsg.NameForKey(int16(binary.BigEndian.Uint16(in))))
	case r.served.key == kmsg.ApiVersions: // the answer does not depend on the body
		r.request = kmsg.NewPtrApiVersionsRequest()
		r.readSoftware(header)
		return nil
	case r.version < r.served.min || r.version > r.served.max:
		return fmt.Errorf("version %d is not supported", r.version)
	}
	r.request = r.served.key.Request()
	r.request.SetVersion(r.version)
	if r.request.IsFlexible() {
		kmsg.SkipTags(&header)
	}
	if r.served.decode != nil {
		r.request, err = r.served.decode(r, header.Src)
		return err
	}
	return r.decode(header.Src, loggedIn)
}

// readSoftware notes the client's library, with which the body of ApiVersions begins from version 3 on.
func (r *call) readSoftware(rest kbin.Reader) {
	if r.version >= 3 && r.software.name == "" {
		kmsg.SkipTags(&rest)
		r.software.name = fault.Clip(rest.CompactString(), maxClientName)
		r.software.version = fault.Clip(rest.CompactString(), maxClientName)
	}
}

// decode decodes the body of a request, and charges what the decoded request and the entries of its response take.
func (r *call) decode(body []byte, loggedIn bool) error {
	if len(body) > maxOther {
		return errors.New("it is over the limit of 1 MiB")
	}
	bound := 0
	if len(body) > smallRequest { // a small request is decoded in microseconds, so few are at the same time
		bound = expansion * len(body)
		if err := r.reserve(bound); err != nil {
			return err
		}
	}
	if err := r.request.ReadFrom(body); err != nil {
		return err
	}
	needed := measure(r.request).ofRequest()
	switch {
	case !loggedIn && needed > gate.FreeBytes:
		return access.Unauthorized()
	case needed > bound:
		return r.reserve(needed - bound)
	}
	r.requestMemory.Give(int64(bound - needed))
	return nil
}

// answer runs the handler and returns the encoded response, or nil if there is none.
func (r *call) answer() (net.Buffers, error) {
	if r.served == nil {
		out, err := r.answerPassword()
		return net.Buffers{out}, err
	}
	if r.served.key != kmsg.Produce && r.requestMemory.Held() > gate.FreeBytes {
		var cancel context.CancelFunc
		r.polls, cancel = context.WithCancel(r.polls)
		defer cancel()
		defer context.AfterFunc(r.requestMemory.Budget.Shortage(), cancel)()
	}
	r.stamp.Shard = r.termShard()
	r.stamp.Client = r.waitingClient()
	handle := (*call).handle
	if r.server.brokers.withdrawn() {
		handle = (*call).handleWithdrawn
	}
	response, err := handle(r)
	r.audit(response)
	switch {
	case errors.Is(err, errNoResponse):
		return nil, nil
	case err != nil:
		return nil, err
	case r.served.scope == access.Consume && r.revoked():
		return nil, access.Unauthorized()
	}
	return r.encode(response)
}

// revoked reports whether the token has lost its grants while the request was waiting.
func (r *call) revoked() bool {
	current := r.server.config.Gate.Credentials()
	if current == r.credentials {
		return false
	}
	grants, _ := current.Login(r.token)
	return slices.ContainsFunc(r.rights.Prefixes(r.served.scope), func(prefix string) bool {
		return !grants.Allow(r.served.scope, prefix)
	})
}

// encode returns a response with its size and header. It first charges whatever the handler has not, and in the end
// only the memory that the result holds.
func (r *call) encode(response kmsg.Response) (net.Buffers, error) {
	const headerBytes = sizeBytes + 4 + 1
	size := headerBytes + measure(response).bytes()
	if missing := size - int(r.responseMemory.Held()/responseCopies); missing > 0 {
		if err := r.charge(missing); err != nil {
			return nil, err
		}
	}
	response.SetVersion(r.version)
	fetched, isFetch := response.(*kmsg.FetchResponse)
	if isFetch {
		size -= separatedBytes(fetched)
	}
	out := kbin.AppendInt32(make([]byte, sizeBytes, size), r.correlation)
	if response.IsFlexible() && r.served.key != kmsg.ApiVersions { // whose header never has tags
		out = append(out, 0)
	}
	var parts net.Buffers
	if isFetch {
		parts = appendFetchAnswer(out, fetched)
	} else if parts = (net.Buffers{response.AppendTo(out)}); parts[0] == nil {
		return nil, errors.New("a name in the response is too long")
	}
	setSize(parts)
	r.responseMemory.Set(int64(cap(parts[0]) + r.separate))
	return parts, nil
}
