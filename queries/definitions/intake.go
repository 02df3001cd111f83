package definitions

import (
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"

	"leat/log/bus"
)

// intakeFields are the fields of a topic's file for bus.Intake. A topic loses a setting that is absent or false.
type intakeFields struct {
	EnforceSchema bool                  `json:"enforce_schema,omitzero"`
	KeyField      orFalse[string]       `json:"key_field,omitzero"`
	Webhook       orFalse[*bus.Webhook] `json:"webhook,omitzero"`
}

func intakeFieldsOf(in bus.Intake) intakeFields {
	return intakeFields{in.EnforceSchema, orFalse[string]{in.KeyField}, orFalse[*bus.Webhook]{in.Webhook}}
}

func (f *intakeFields) intake() bus.Intake {
	return bus.Intake{EnforceSchema: f.EnforceSchema, KeyField: f.KeyField.value, Webhook: f.Webhook.value}
}

// orFalse is a field in which false stands for the zero value.
type orFalse[T any] struct{ value T }

// UnmarshalJSONFrom implements jsonv2.UnmarshalerFrom.
func (o *orFalse[T]) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	if d.PeekKind() == 'f' {
		return d.SkipValue()
	}
	return jsonv2.UnmarshalDecode(d, &o.value)
}

func (o orFalse[T]) MarshalJSON() ([]byte, error) { return json.Marshal(o.value) }
