package api

import (
	"bytes"
	"cmp"
	"net/http"

	"leat/api/hook"
	"leat/api/httperror"
	"leat/api/records"
	"leat/api/transport"
	"leat/internal/fault"
	"leat/log/bus"
)

// hookHandler answers the webhooks that topics receive. Its callers are anonymous until their signature is verified.
type hookHandler struct {
	*produceHandler
	secrets hook.Secrets
	counts  *hookCounts
}

// hookAnswer has either Count and Duplicate, or Challenge.
type hookAnswer struct {
	OK        *transport.OK `json:"ok,omitzero"`
	Count     *int          `json:"count,omitzero"`
	Duplicate *bool         `json:"duplicate,omitzero"` // all records had been stored before
	Challenge string        `json:"challenge,omitzero"`
}

// errNoHook does not tell anonymous callers whether the topic exists.
func errNoHook() error {
	return fault.New(fault.NotFound, "not_found", `There is no such hook: its topic needs the setting "webhook"`)
}

// find returns the topic of the path, and its setting. Both may just have been created through another node.
func (h *hookHandler) find(req *transport.Request) (bus.Topic, *bus.Webhook, error) {
	name, _ := req.Path("topic") // one that cannot be decoded is empty
	for caughtUp := false; bus.ValidTopic(name); caughtUp = true {
		if t, ok := h.node.Topic(name); ok && !t.Internal {
			if in, err := h.node.Intake(name); in.Webhook != nil || err != nil {
				return t, in.Webhook, err
			}
		}
		if caughtUp {
			break
		}
		if _, err := h.node.CatchUp(req); err != nil {
			return bus.Topic{}, nil, err
		}
	}
	return bus.Topic{}, nil, errNoHook()
}

// consent answers OPTIONS /hooks/{topic}, the abuse protection of CloudEvents' webhooks.
func (h *hookHandler) consent(req *transport.Request) (a hookAnswer, _ error) {
	topic, _, err := h.find(req)
	if err != nil {
		return a, err
	}
	req.SetHeader("Allow", "OPTIONS, POST")
	req.SetHeader("WebHook-Allowed-Origin", cmp.Or(string(req.Header("WebHook-Request-Origin")), "*"))
	req.SetHeader("WebHook-Allowed-Rate", "*")
	h.counts.add(&topic, hookHandshake)
	return hookAnswer{OK: new(transport.OK)}, nil
}

// receive answers POST /hooks/{topic}.
func (h *hookHandler) receive(req *transport.Request) error {
	topic, setting, err := h.find(req)
	if err != nil {
		return err
	}
	outcome, err := h.answerHook(req, &topic, setting)
	if err != nil {
		f := httperror.Classify(err)
		outcome = f.Code
		if f.Kind == fault.Exhausted { // CloudEvents' webhooks require the header with 429
			req.SetHeader("Retry-After", "1")
		}
	}
	h.counts.add(&topic, outcome)
	return err
}

func (h *hookHandler) answerHook(req *transport.Request, t *bus.Topic, setting *bus.Webhook) (outcome string, _ error) {
	k, err := h.secrets.Open(setting)
	if err != nil {
		return "", err
	}
	var body []byte
	challenge := string(req.Header("webhook-challenge"))
	if challenge == "" || !k.AnswersAnybody() {
		if body, err = h.readSigned(req, k); err != nil {
			return "", err
		}
	}
	if challenge != "" {
		req.SetHeader("webhook-challenge-response", k.ChallengeResponse(challenge))
		return hookHandshake, req.SendStatus(http.StatusNoContent)
	}
	if challenge = hook.URLVerification(body); challenge != "" {
		return hookHandshake, req.SendValue(http.StatusOK, transport.TypeJSON, hookAnswer{Challenge: challenge})
	}
	if h.node.StillHas(t.Name, t.ID) != nil { // the body may have taken long
		return "", errNoHook()
	}
	done, err := h.deliver(req, t, k, body)
	if err != nil {
		return "", err
	}
	h.metrics.observe(&done.Appended, false, done.parsed.Sub(req.Started), h.now().Sub(req.Started))
	outcome = hookStored
	if done.Duplicate {
		outcome = hookDuplicate
	}
	return outcome, req.SendValue(http.StatusOK, transport.TypeJSON,
		hookAnswer{OK: new(transport.OK), Count: &done.count, Duplicate: &done.Duplicate})
}

// readSigned returns the body of an authentic request.
func (h *hookHandler) readSigned(req *transport.Request, k *hook.Hook) ([]byte, error) {
	if err := k.Screen(req.HeaderList); err != nil {
		return nil, err
	}
	return req.ReadSigned(min(hook.BodyBytes, h.limits.BodyBytes), func(sent []byte) error {
		return k.Verify(req.HeaderList, sent, h.now())
	})
}

// deliver stores the body of an authentic request. Senders do not follow redirects, so it forwards the records.
func (h *hookHandler) deliver(
	req *transport.Request, t *bus.Topic, k *hook.Hook, body []byte,
) (done produced, err error) {
	p := produceOptions{topic: *t, partition: bus.AnyPartition, everywhere: h.everywhere, forward: true, anyBody: true}
	p.common.Limit = h.limits.RecordBytes
	if p.common.Headers, err = records.KeepHeaders(req, k.Headers()); err != nil {
		return done, err
	}
	if err := h.setRules(req, &p); err != nil {
		return done, err
	}
	if m := messageOf(req, body); m.Declared() {
		batch, err := h.readEvents(req, &p, m)
		if err != nil {
			return done, err
		}
		return h.storeEvents(p.context(req), req, &p, batch)
	}
	if body, err = payloadOf(req, body); err != nil {
		return done, err
	}
	rows, err := rowsParameter(req)
	if err != nil {
		return done, err
	}
	objects, err := records.FindObjects(body, rows)
	if err != nil || objects.Count == 0 {
		return produced{parsed: h.now()}, err
	}
	block := h.block()
	defer h.giveBlock(block)
	if err := h.readObjects(req, &p, objects, len(body), block); err != nil {
		return done, err
	}
	p.idempotencyKey = k.ID(req.HeaderList, body)
	if done, err = h.store(p.context(req), req, &p, block); err != nil && p.idempotencyKey == "" {
		return done, httperror.Unrepeatable(err)
	}
	return done, err
}

// payloadOf returns the JSON in the body of a webhook, which may be a form.
func payloadOf(req *transport.Request, body []byte) (_ []byte, err error) {
	if contentType := string(req.Header("Content-Type")); hook.IsForm(contentType, body) {
		if err := req.Reserve(hook.FormShare * int64(len(body))); err != nil {
			return nil, err
		}
		if body, err = hook.FromForm(contentType, body); err != nil {
			return nil, err
		}
	}
	if body = records.Plain(body); len(bytes.TrimSpace(body)) == 0 {
		return nil, fault.New(fault.Invalid, "invalid_json", "The body is not JSON: it is empty")
	}
	return body, nil
}
