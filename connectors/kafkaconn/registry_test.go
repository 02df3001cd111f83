package kafkaconn

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"leat/codecs/registry"
	"leat/internal/fault"
	"leat/internal/simnet"
	"leat/internal/testenv"
)

// script maps "METHOD URI" to "STATUS BODY". Successive answers are separated by " | ", and the last one is repeated.
type script map[string]string

// serve runs the script over HTTPS. The registry has the address prefix+serverIP.
func (s script) serve(t *testing.T, prefix string) *Registry { return s.serveAt(t, prefix, "") }

// serveAt adds a path to the address, which may end with options.
func (s script) serveAt(t *testing.T, prefix, path string) *Registry {
	path, options, _ := strings.Cut(path, "?")
	network := simnet.New(1)
	network.Boot(frozenIP).PowerOff()
	ca, config := selfSigned(t, serverIP)
	server := http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		request := r.Method + " " + r.RequestURI
		answer, later, _ := strings.Cut(s[request], " | ")
		s[request] = cmp.Or(later, answer)
		if _, password, _ := r.BasicAuth(); password != secret {
			answer = `401 {"error_code":401,"message":"not ` + password + `"}`
		} else if answer == "" {
			t.Errorf("unexpected request %s", request)
			return
		}
		w.WriteHeader(must(strconv.Atoi(answer[:3])))
		_, _ = io.WriteString(w, answer[4:])
	})}
	go server.Serve(tls.NewListener(must(boot(t, network, serverIP).Listen(serverIP+":443")), config))
	t.Cleanup(func() { server.Close() })
	address := "a=https://" + prefix + serverIP + path + "?ca=" + ca + "&" + options
	all := must(Parse("a=kafka://"+serverIP, address, Machine{Dial: boot(t, network, nodeIP).DialContext}))
	return must(all.Get("a")).Registry()
}

const login = "leat:" + secret + "@"

// A source replaces an unknown ID for good, so no other failure may look like one.
func TestOnlyTheRegistrySaysNotFound(t *testing.T) {
	for _, c := range []struct {
		answer string
		kind   fault.Kind
		want   string
	}{
		{`404 {"error_code":40403,"message":"Schema 7 not found"}`, fault.NotFound, "Schema 7 not found"},
		{`404 {"error_code":404,"message":"HTTP 404 Not Found"}`, fault.Unavailable, "check the scheme, port and path"},
		{`404 <html>s3cret</html>`, fault.Unavailable, "404 Not Found"},
		{`403 {"error_code":40301}`, fault.Unavailable, `"leat" lacks the permission for GET`},
		{`429 slow down`, fault.Unavailable, "Too Many Requests"},
		{`500 {"error_code":50001,"message":"store of s3cret"}`, fault.Unavailable, "500: store of xxxxx"},
		{`200 <html>`, fault.Unavailable, notRegistry},
		{`200 {}`, fault.Unavailable, notRegistry},
		{`200 ` + strings.Repeat(" ", maxResponseBytes+1), fault.Unavailable, "has more than"},
	} {
		testenv.VirtualTime(t, func(t *testing.T) {
			_, err := script{"GET /schemas/ids/7": c.answer}.serve(t, login).Schema(t.Context(), 7, "")
			wantError(t, err, c.want)
			if fault.KindOf(err) != c.kind {
				t.Errorf("%v has the kind %d, want %d", err, fault.KindOf(err), c.kind)
			}
		})
	}
}

func TestRegistryLogin(t *testing.T) {
	testenv.VirtualTime(t, func(t *testing.T) {
		wantError(t, script{}.serve(t, "").Ping(t.Context()), "needs a login")
		wantError(t, script{}.serve(t, "leat:s3cret2@").Ping(t.Context()), `"leat" or its password is wrong`)
		if err := (script{"GET /subjects?limit=1": "403 "}).serve(t, login).Ping(t.Context()); err != nil {
			t.Errorf("a user who may not list subjects: %v", err)
		}
	})
}

func TestRegistryErrorsHaveNoHeaders(t *testing.T) {
	const message = `"message":"not s3cret-key or tenant-7"}`
	for _, answer := range []string{`500 {"error_code":50001,` + message, `422 {"error_code":42201,` + message} {
		testenv.VirtualTime(t, func(t *testing.T) {
			r := script{"GET /schemas/ids/7": answer}.serveAt(t, login, "?header.X-Api-Key=s3cret-key&header.X-Tenant=tenant-7")
			_, err := r.Schema(t.Context(), 7, "")
			wantError(t, err, "not xxxxx or xxxxx")
		})
	}
}

func TestRegistrySecretsStayWithTheirHost(t *testing.T) {
	testenv.VirtualTime(t, func(t *testing.T) {
		network := simnet.New(1)
		server := http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			own := r.Host == serverIP+":80"
			if (r.Header.Get("X-Api-Key") != "") != own || (r.Header.Get("Authorization") != "") != own {
				t.Errorf("%s%s gets %v", r.Host, r.URL, r.Header)
			}
			switch r.URL.Path {
			case "/subjects":
				http.Redirect(w, r, "/moved", http.StatusFound)
			case "/moved":
				http.Redirect(w, r, "http://"+foreignIP+"/last", http.StatusFound)
			default:
				_, _ = io.WriteString(w, "[]")
			}
		})}
		for _, ip := range []string{serverIP, foreignIP} {
			go server.Serve(must(boot(t, network, ip).Listen(ip + ":80")))
		}
		t.Cleanup(func() { server.Close() })
		address := "a=http://" + login + serverIP + ":80?header.X-Api-Key=" + secret
		all := must(Parse("a=kafka://"+serverIP, address, Machine{Dial: boot(t, network, nodeIP).DialContext}))
		if err := must(all.Get("a")).Registry().Ping(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestRegistryFailover(t *testing.T) {
	testenv.VirtualTime(t, func(t *testing.T) {
		r := script{"GET /subjects?limit=1": "200 []"}.serve(t, login+frozenIP+",")
		began := time.Now()
		for range 3 {
			if err := r.Ping(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if waits := time.Since(began) / registryTimeout; waits != 1 {
			t.Errorf("waited %d times for the host that is down", waits)
		}
	})
}

func TestVersionsWithPagesAndDeletions(t *testing.T) {
	const versions = "GET /subjects/s/versions"
	const orphan = `"references":[{"name":"x","subject":"x","version":1}]`
	testenv.VirtualTime(t, func(t *testing.T) {
		r := script{
			versions + "?deleted=true":                "200 [1,2]",
			versions + "?deleted=true&offset=2":       "200 [4,7]",
			versions + "?deleted=true&offset=4":       "200 []",
			versions:                                  "200 [7]",
			versions + "?offset=1":                    "200 [7]", // the offset is ignored
			versions + "/1?deleted=true":              `200 {"id":10,"version":1,"schema":"old"}`,
			versions + "/2?deleted=true":              `404 {"error_code":40402}`,
			versions + "/4?deleted=true":              `200 {"id":11,"version":4,"schema":"",` + orphan + `}`,
			versions + "/7?deleted=true":              `200 {"id":12,"version":7,"schema":"new","schemaType":"JSON"}`,
			"GET /subjects/x/versions/1?deleted=true": `404 {"error_code":40401}`,
			"GET /subjects/x/versions?deleted=true":   `404 {"error_code":40401}`,
		}.serve(t, login)
		var got []string
		for _, v := range must(r.Versions(t.Context(), "s")) {
			got = append(got, fmt.Sprintf("%d %t %d %s %s", v.Number, v.Deleted, v.Schema.ID, v.Schema.Type, v.Schema.Text))
		}
		if want := []string{"1 true 10 AVRO old", "7 false 12 JSON new"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		if none, err := r.Versions(t.Context(), "x"); none != nil || err != nil {
			t.Errorf("a missing subject has %v, %v", none, err)
		}
	})
}

func TestReferences(t *testing.T) {
	const a, b = `{"name":"a","subject":"dir/a","version":-1}`, `{"name":"b","subject":"b","version":1}`
	testenv.VirtualTime(t, func(t *testing.T) {
		r := script{
			"GET /schemas/ids/7?subject=s":                            `200 {"subject":":.eu:s","schema":"S","references":[` + a + `,` + b + `]}`,
			"GET /subjects/:.eu:dir%2Fa/versions/latest?deleted=true": `200 {"id":2,"version":3,"schema":"A","references":[` + b + `]}`,
			"GET /subjects/:.eu:b/versions/1?deleted=true":            `200 {"id":1,"version":1,"schema":"B","references":[` + a + `]} | 404 {"error_code":40402}`,
		}.serve(t, login)
		s := must(r.Schema(t.Context(), 7, "s"))
		if got := fmt.Sprint(s.ID, s.References, s.Sources); got != "7 [{a :.eu:dir/a 3} {b :.eu:b 1}] [{b B} {a A}]" {
			t.Errorf("got %s", got)
		}
		_, err := r.Schema(t.Context(), 7, "s")
		wantError(t, err, `refers to version 1 of ":.eu:b"`)
		if _, err := r.Schema(t.Context(), 1<<31, ""); fault.KindOf(err) != fault.NotFound {
			t.Errorf("an ID beyond Java's int: %v", err)
		}
	})
}

func TestRegisterAndCheck(t *testing.T) {
	const missing, found = `404 {"error_code":40401}`, `200 {"id":9,"version":2,"schema":"S"}`
	testenv.VirtualTime(t, func(t *testing.T) {
		r := script{
			"POST /subjects/s":          missing + " | " + found + " | " + found + " | " + missing,
			"POST /subjects/s/versions": `200 {"id":9} | 409 {"error_code":40901,"message":"no"}`,

			"POST /compatibility/subjects/s/versions?verbose=true":        missing + ` | 404 {"error_code":404}`,
			"POST /compatibility/subjects/s/versions/latest?verbose=true": `200 {"is_compatible":false}`,
		}.serve(t, login)
		draft := registry.Draft{Text: "S"}
		for range 2 {
			if v := must(r.Register(t.Context(), "s", draft)); v.Number != 2 || v.Schema.ID != 9 {
				t.Errorf("got %+v", v)
			}
		}
		if _, err := r.Register(t.Context(), "s", draft); fault.CodeOf(err) != registry.CodeIncompatible {
			t.Errorf("got %v", err)
		}
		for _, want := range []bool{true, false} {
			if ok, reasons, err := r.Check(t.Context(), "s", 0, draft); ok != want || (reasons == nil) != want || err != nil {
				t.Errorf("got %v, %q, %v; want %v", ok, reasons, err, want)
			}
		}
	})
}

func TestQuota(t *testing.T) {
	const ping, slow = "GET /subjects?limit=1", `429 {"error_code":42901} | `
	testenv.VirtualTime(t, func(t *testing.T) {
		began := time.Now()
		err := script{ping: strings.Repeat(slow, 5) + "200 []"}.serve(t, login).Ping(t.Context())
		if waited := time.Since(began); err != nil || waited < 3*time.Second || waited > 4*time.Second {
			t.Errorf("five refusals took %v, and ended with %v", waited, err)
		}

		var q quota
		q.observe(&http.Response{StatusCode: http.StatusTooManyRequests, Header: http.Header{"Retry-After": {"20"}}})
		began = time.Now()
		if q.await(t.Context(), began.Add(quotaPatience)) || !q.await(t.Context(), began.Add(time.Minute)) ||
			time.Since(began) < 20*time.Second {
			t.Errorf("waited %v after Retry-After: 20", time.Since(began))
		}
	})
}

func TestContexts(t *testing.T) {
	const all = `200 ["b",":.other:c",":.team:a"]`
	const schema = `200 {"subject":":.team:a","schema":"S","references":[{"name":"r","subject":"r","version":1}]}`
	for path, want := range map[string]string{
		"": "[b]", "/contexts/:.:": "[b]", "/contexts/.team": "[a b]", "/sr/contexts/team": "[a b]",
		"/contexts/:.team:": "[a b]",
	} {
		testenv.VirtualTime(t, func(t *testing.T) {
			get := "GET " + path
			r := script{
				get + "/subjects": all, get + "/subjects?offset=3": all,
				get + "/schemas/ids/7/subjects?deleted=true":          `200 [":.team:a"]`,
				get + "/schemas/ids/7/subjects?deleted=true&offset=1": `200 []`,
				get + "/schemas/ids/7":                                schema,
				get + "/subjects/r/versions/1?deleted=true":           `200 {"id":1,"version":1,"schema":"R"}`,
			}.serveAt(t, login, path)
			if got := fmt.Sprint(must(r.Subjects(t.Context(), "", registry.WithoutDeleted))); got != want {
				t.Errorf("%q has the subjects %s, want %s", path, got, want)
			}
			if want == "[b]" {
				return
			}
			got := fmt.Sprint(must(r.SubjectsOf(t.Context(), 7)), must(r.Schema(t.Context(), 7, "")).References)
			if got != "[a] [{r r 1}]" {
				t.Errorf("%q: the schema has the subjects and references %s", path, got)
			}
		})
	}
}
