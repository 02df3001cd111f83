package masks

import (
	"strings"
	"testing"
)

func TestMisspells(t *testing.T) {
	t.Parallel()
	for want, pairs := range map[bool]string{
		true: "emial/email Email/email e_mail/email mail/email pasword/password passwerd/password passwor/password " +
			"sns/ssn cardNumber/card_number",
		false: "emails/email temp_c/temp_f sensor_a/sensor_b phone2/phone line1_id/line2_id src_ip/dst_ip date/data a/b " +
			"id/uid id/_id email_hash/email",
	} {
		for pair := range strings.FieldsSeq(pairs) {
			if a, b, _ := strings.Cut(pair, "/"); Misspells(a, b) != want || Misspells(b, a) != want {
				t.Errorf("%s: want %v", pair, want)
			}
		}
	}
}
