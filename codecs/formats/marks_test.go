package formats

import (
	"strings"
	"testing"
)

func TestWhiteSpaceInRowsIsNoDetail(t *testing.T) {
	avro, err := AvroCodec(`{"type":"record","name":"R","fields":[{"name":"d","type":"double"},
		{"name":"l","type":{"type":"array","items":"double"}}]}`)
	if err != nil {
		t.Fatal(err)
	}
	proto, err := ProtobufCodec(`syntax = "proto3"; message R { double d = 1; repeated double l = 2; }`, "")
	if err != nil {
		t.Fatal(err)
	}
	const row = `{"d":1.5,"l":[1.5]}`
	for _, c := range []*Codec{avro, proto} {
		record, err := c.AppendRecord(nil, []byte(strings.ReplaceAll(row, "1.5", "\n\t\r\r\t \t\n\r\t1.5")))
		if got, reason := c.Row(record); err != nil || string(got) != row {
			t.Errorf("got %s, %s, %v", got, reason, err)
		}
		if _, err := c.AppendRecord(nil, []byte("{\"d\":1\r5,\"l\":[]}")); err == nil {
			t.Error("a number with white space inside is accepted")
		}
	}
}
