package sqltable

import (
	"strings"
	"testing"
)

func TestInferredNumbersKeepTheirDigits(t *testing.T) {
	for values, want := range map[string]string{
		"12345678901234567|1":                            "bigint",
		"12345678901234567|0.5":                          "numeric",
		"0.5|-9007199254740993|null":                     "numeric",
		"18446744073709551615|0.5":                       "numeric",
		"1234567890123456.78|1":                          "numeric",
		"0.12345678901234567890123":                      "numeric",
		"9007199254740992|0.5":                           "double precision",
		"0.30000000000000004|0.10000000000000001|1.5E20": "double precision",
		"1.500000000000000000000|0.00000000000000000025": "double precision",
		`12345678901234567|0.5|"a"`:                      "jsonb",
	} {
		d := &Definition{Sampled: true}
		d.Infer(recordsOf(strings.Split(values, "|")...))
		if got := d.Columns[0].Type.String(); got != want {
			t.Errorf("%s: got %s, want %s", values, got, want)
		}
	}
}
