package pgtext

// A value of the type money is an integer, and the setting lc_monetary says how many of its digits are decimal places.
// A source reads it with lc_monetary C, which has one known format with all digits, and then moves the decimal point.

// MoneyPlaces is the number of decimal places that money has with lc_monetary C.
const MoneyPlaces = 2

// maxMoneyBytes is more than the length of any amount: 19 digits with their separators.
const maxMoneyBytes = 48

// appendMoney converts a text such as -$1,234.50 to the same format with another number of decimal places. With a
// shift of -2 that is -$123,450, and with 1 it is -$123.450. The result has no quotes.
func appendMoney(dst, text []byte, shift int8) []byte {
	places := MoneyPlaces + int(shift)
	digits := make([]byte, 0, maxMoneyBytes)
	for _, c := range text {
		if c >= '1' && c <= '9' || c == '0' && len(digits) > 0 {
			digits = append(digits, c)
		}
	}
	if len(text) > 0 && text[0] == '-' {
		dst = append(dst, '-')
	}
	dst = append(dst, '$')
	for left := max(len(digits), places+1); left > 0; left-- {
		if left > len(digits) {
			dst = append(dst, '0')
		} else {
			dst = append(dst, digits[len(digits)-left])
		}
		switch whole := left - 1 - places; { // the number of digits that are left before the point
		case whole == 0 && places > 0:
			dst = append(dst, '.')
		case whole > 0 && whole%3 == 0:
			dst = append(dst, ',')
		}
	}
	return dst
}

// appendElement appends a value that is not an array, or an element of one. depth is that of appendScalar.
func appendElement(dst []byte, t Type, text []byte, depth int) []byte {
	if t.MoneyShift == 0 {
		return appendScalar(dst, t.Type, text, depth)
	}
	return append(appendMoney(append(dst, '"'), text, t.MoneyShift), '"')
}
