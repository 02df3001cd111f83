package pgtext

import (
	"testing"

	"leat/queries/source/store"
)

func TestMoney(t *testing.T) {
	for _, c := range []struct {
		text, none, three string // with two decimal places, with none and with three
	}{
		{"$0.00", "$0", "$0.000"},
		{"-$0.05", "-$5", "-$0.005"},
		{"$1.00", "$100", "$0.100"},
		{"$10.00", "$1,000", "$1.000"},
		{"$1,234.50", "$123,450", "$123.450"},
		{"-$92,233,720,368,547,758.08", "-$9,223,372,036,854,775,808", "-$9,223,372,036,854,775.808"},
	} {
		for shift, want := range map[int8]string{-2: c.none, 0: c.text, 1: c.three} {
			one := Type{Type: store.Text, Money: true, MoneyShift: shift}
			array, text, quoted := one, []byte(c.text), `"`+want+`"`
			array.Array, array.Delimiter = true, ','
			for _, form := range [][2]string{
				{string(AppendValue(nil, one, text)), quoted},
				{string(AppendValue(nil, array, []byte(`{{"`+c.text+`",NULL}}`))), "[[" + quoted + ",null]]"},
				{string(AppendKey(nil, []Type{one}, [][]byte{text})), want},
				{string(AppendKey(nil, []Type{one, one}, [][]byte{text, text})), "[" + quoted + "," + quoted + "]"},
			} {
				if form[0] != form[1] {
					t.Errorf("%s with the shift %d is %s, want %s", c.text, shift, form[0], form[1])
				}
			}
		}
	}
}
