package functions

import (
	"testing"

	"leat/codecs"
)

// TestPrices reads prices as people write them, and nothing that could mean another number.
func TestPrices(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ text, mark, want string }{
		{"€110.5M", ".", "110500000"}, {"US$ 1.2 billion", ".", "1200000000"}, {"3,5 Mio. €", ",", "3500000"},
		{"565K", ".", "565000"}, {".5", ".", "0.5"}, {",50 kr", ",", "0.50"}, {"5 kr", ",", "5"},
		{"4,95 €", ",", "4.95"}, {"1.204,00 €", ",", "1204.00"}, {"€ 12", ",", "12"}, {"12,5", ",", "12.5"},
		{"1 234 567,89 zł", ",", "1234567.89"}, {"1\u202f234,5\u00a0€", ",", "1234.5"}, {"CHF 1'204.50", ".", "1204.50"},
		{"$1,204.50", ".", "1204.50"}, {"-$5.00", ".", "-5.00"}, {"€ -5,00", ",", "-5.00"}, {"\u22125,00 €", ",", "-5.00"},
		{"₹ 1,00,000", ".", "100000"}, {"0.99", ".", "0.99"}, {"1.204,- €", ",", "1204"}, {"5,\u2013", ",", "5"},
		{"+12.5", ".", "12.5"}, {"+ 1.204,50 €", ",", "1204.50"}, {"+$5", ".", "5"}, {"€ +5", ",", "5"}, {"+-5", ".", ""},
		{"4,95 €", ".", ""}, {"1,204.50", ",", ""}, {"12.34.56", ",", ""}, {"€", ",", ""}, {"", ",", ""}, {"1,2,3", ",", ""},
		{"5 %", ".", ""}, {"1e5", ".", ""}, {"1234.567,00", ",", ""}, {"--5", ".", ""}, {"1,", ",", ""}, {"5-", ",", ""},
	} {
		got, err := toDecimal(codecs.StringValue(c.text), codecs.StringValue(c.mark))
		text := ""
		if err == nil {
			text = string(codecs.AppendJSON(nil, got))
		}
		if text != c.want {
			t.Errorf("decimal(%q, %q) is %q (%v), want %q", c.text, c.mark, text, err, c.want)
		}
	}
	for text, want := range map[string]string{
		"4,95 €":    `"4,95 €" is not a decimal number; decimal(x, ",") reads it as 4.95`,
		"$1,204.50": `"$1,204.50" is not a decimal number; decimal(x, ".") reads it as 1204.50`,
		"five":      `"five" is not a decimal number`,
	} {
		if _, err := toDecimal(codecs.StringValue(text), codecs.Value{}); err == nil || err.Error() != want {
			t.Errorf("%v, want %s", err, want)
		}
	}
}
