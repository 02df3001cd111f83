package api

import (
	"leat/api/intake"
	"leat/api/transport"
	"leat/log/bus"
)

// intakeMembers are the members of a body that change a topic's bus.Intake. The value false removes a setting.
func intakeMembers() transport.Members {
	optional := transport.Optional
	return transport.Members{
		optional("enforce_schema", transport.Truth), optional("key_field", transport.Text).OrFalse(),
		optional("webhook", transport.Nested).OrFalse().Of(
			optional("secret_env", transport.Texts), optional("signature", transport.Text), optional("signed", transport.Text),
			optional("time", transport.Text), optional("id", transport.Text), optional("headers", transport.Texts)),
	}
}

func changesIntake(o *transport.Object) bool {
	return o.HasValue("enforce_schema") || o.HasValue("key_field") || o.HasValue("webhook")
}

// withIntake returns the settings of a topic after the changes in a body.
func withIntake(in bus.Intake, o *transport.Object) bus.Intake {
	if o.HasValue("enforce_schema") {
		in.EnforceSchema = o.True("enforce_schema")
	}
	if o.HasValue("key_field") {
		in.KeyField = o.String("key_field")
	}
	if w := o.Nested("webhook"); w != nil {
		in.Webhook = &bus.Webhook{
			SecretEnv: w.Strings("secret_env"), Signature: w.String("signature"), Signed: w.String("signed"),
			Time: w.String("time"), ID: w.String("id"), Headers: w.Strings("headers"),
		}
	} else if o.HasValue("webhook") {
		in.Webhook = nil
	}
	return in
}

// checkIntake returns an error if a topic cannot get the settings in a body.
func (h *topicHandler) checkIntake(req *transport.Request, topic string, o *transport.Object) error {
	if o.HasValue("key_field") && !o.False("key_field") && o.String("key_field") == "" {
		return intake.Invalid("/key_field", `"key_field" cannot be empty; false removes it`)
	}
	return h.intake.Check(req.Deadline(), topic, withIntake(bus.Intake{}, o), h.formats)
}

// changeIntake stores the settings in a body, if it has any, and returns all that the topic has.
func (h *topicHandler) changeIntake(
	req *transport.Request, topic string, o *transport.Object,
) (in bus.Intake, _ error) {
	if !changesIntake(o) {
		return h.node.Intake(topic)
	}
	err := h.node.Forwarding.ChangeSettings(req.Deadline(), topic, bus.AnyPartition, func(own *bus.TopicSettings) error {
		in = withIntake(own.Intake, o)
		own.Intake = in
		return nil
	})
	return in, err
}
