package doctor

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestDoctorOfSources(t *testing.T) {
	t.Parallel()
	const measured = `"tables":[{"state":"following"},{"state":"copying"}],"database":{"slot":"s","lag_ms":3000,` +
		`"lag_bytes":2000,"retained_bytes":9000`
	const kafka = `"kind":"kafka","tables":[{"state":"following","lag":1000},{"name":"pay","lag":5,`
	for _, c := range []struct {
		source               string
		findings             int
		status, message, fix string // of the last one
	}{
		{`"state":"copying",` + measured + `}`, 1, StatusOK, "1 of 2; 3s and 2 kB behind; 9 kB of WAL retained)", ""},
		{`"state":"copying",` + measured + `,"left_bytes":5000}`, 1, StatusOK, "5 kB left until the slot is lost", ""},
		{`"state":"copying",` + measured + `,"stale":true}`, 1, StatusOK, "last measured at 1970-", ""},
		{`"state":"starting"`, 1, StatusOK, `source "shop" is starting`, ""},
		{`"state":"starting","waiting":"end transaction 7"`, 2, statusWarn, `source "shop": end transaction 7`, ""},
		{`"state":"retrying","error":"no:\n\trefused"`, 1, statusWarn, "retrying: no: refused", "continues by itself"},
		{`"state":"paused",` + measured + `}`, 1, statusWarn, "9 kB of WAL retained", "leat source resume shop"},
		{`"state":"paused","warnings":["while source \"shop\" is paused, WAL"]`, 1, statusWarn, "fill its disk", "resume"},
		{`"state":"paused","warnings":["slot lost","while source \"shop\" is paused, WAL"]`, 2, statusWarn, "lost", ""},
		{`"state":"following","warnings":["much WAL"]`, 2, statusWarn, "much WAL", ""},
		{`"state":"following","warnings":["w"` + strings.Repeat(`,"w"`, 99) + `]`, 7, statusWarn, "95 more", "show shop"},
		{kafka + `"state":"following"}],"state":"following"`, 1, StatusOK, "2 of 2; lag in offsets: 1,005)", ""},
		{kafka + `"state":"following"}],"state":"paused"`, 1, statusWarn, "1,005 at 1970-", "expire in Kafka"},
		{kafka + `"state":"waiting","reason":"down"}],"state":"retrying","error":"down"`, 1, statusWarn, "): down", "Kafka"},
		{kafka + `"state":"waiting","reason":"no registry"}]`, 2, statusWarn, `"pay" is waiting: no registry`, ""},
		{kafka + `"state":"stopped","reason":"expired"}],"warnings":["pay: expired"]`, 2, statusWarn, "pay: expired", ""},
		{`"state":"deleting","error":"refused","warnings":["w"],"drop_sql":"SELECT 1;"`, 1, statusWarn, "refused",
			`delete shop --keep-slot", and this in the database if it still exists: SELECT 1;`},
	} {
		web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"ok":true,"sources":[{"name":"shop",%s}]}`, c.source)
		}))
		found := (&Doctor{Client: dial(t, web.URL)}).checkSources(t.Context())
		web.Close()
		if len(found) != c.findings {
			t.Fatalf("%s: %+v", c.source, found)
		}
		f := found[len(found)-1]
		if f.Status != c.status || !strings.Contains(f.Message, c.message) || !strings.Contains(f.Fix, c.fix) {
			t.Errorf("%s: %+v", c.source, f)
		}
	}
}
