package objectstore

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// serveCredentials starts a server that stands for STS, for the service of a container and for that of an instance.
// The key that it hands out for a role tells how it was asked: ROLE(CALLER).
func serveCredentials(t *testing.T) string {
	signer, expires := regexp.MustCompile(`Credential=([^/]+)/`), time.Now().Add(time.Hour).UTC().Format(time.RFC3339)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		action, caller := r.FormValue("Action"), r.FormValue("WebIdentityToken")
		if m := signer.FindStringSubmatch(r.Header.Get("Authorization")); m != nil {
			caller = m[1] + r.FormValue("ExternalId")
		}
		switch {
		case r.FormValue("RoleArn") == "refused":
			http.Error(w, "<Error><Code>AccessDenied</Code><Message>not you</Message></Error>", http.StatusForbidden)
		case action != "":
			fmt.Fprintf(w, `<%[1]sResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><%[1]sResult><Credentials>`+
				`<AccessKeyId>%s(%s)</AccessKeyId><SecretAccessKey>s</SecretAccessKey><Expiration>%s</Expiration>`+
				`</Credentials></%[1]sResult></%[1]sResponse>`, action, r.FormValue("RoleArn"), caller, expires)
		case r.Method == http.MethodPut || strings.HasSuffix(r.URL.Path, "/"):
			_, _ = io.WriteString(w, "instance")
		default:
			fmt.Fprintf(w, `{"Code":"Success","AccessKeyId":%q,"SecretAccessKey":"s","Expiration":%q}`,
				filepath.Base(r.URL.Path), expires)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

const testProfiles = `
[profile work]
region = eu-west-1
endpoint_url = http://127.0.0.1:1
s3 =
  max_queue_size = 1
[bare]
Region = bare
aws_access_key_id = "quoted"
aws_secret_access_key = s
[profile "two words"]
credential_process = HOME/keys
[profile quoted]
credential_process = "HOME/my keys" 'a b'\ c
[profile only quoted]
credential_process = "HOME/my keys"
[profile failing]
credential_process = HOME/keys fail
[profile served]
endpoint_url = http://127.0.0.1:1
services = own
role_arn = r
source_profile = work
[services own]
s3 =
  endpoint_url = http://127.0.0.1:3
sts =
  endpoint_url = MOCK
[profile unserved]
services = none
use_fips_endpoint = true
s3 =
  endpoint_url = http://127.0.0.1:4
  use_accelerate_endpoint = true
[profile virtual]
endpoint_url = http://127.0.0.1:1
ignore_configured_endpoint_urls = true
s3 =
  addressing_style = virtual
[profile role]
role_arn = r
source_profile = two words
external_id = +x
[profile chained]
role_arn = c
source_profile = role
[profile self]
role_arn = s
source_profile = self
aws_access_key_id = own
aws_secret_access_key = s
[profile web]
role_arn = w
web_identity_token_file = ~/token
[profile ecs]
role_arn = e
credential_source = EcsContainer
[profile ec2]
role_arn = e
credential_source = Ec2InstanceMetadata
[profile metadata]
ec2_metadata_service_endpoint = MOCK
[profile refused]
role_arn = refused
source_profile = work
[profile mfa]
role_arn = m
source_profile = work
mfa_serial = 1
[profile sourceless]
role_arn = r
aws_access_key_id = own
aws_secret_access_key = s
[profile indented]
  cli_pager =
  endpoint_url = http://127.0.0.1:5
  s3 =
    endpoint_url = http://127.0.0.1:6
# a comment
  region = in
[profile variables]
role_arn = v
credential_source = Environment
[profile ping]
role_arn = r
source_profile = pong
[profile pong]
role_arn = r
source_profile = ping
`

// The settings are only read, so S3 is never called. STS is the mock in every case.
func TestSettings(t *testing.T) {
	home, mock := t.TempDir(), serveCredentials(t)
	for _, variable := range os.Environ() { // minio-go looks at the real ones too
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	fill := strings.NewReplacer("HOME", home, "MOCK", mock).Replace
	const program = "#!/bin/sh\n[ \"$1\" = fail ] && { echo locked >&2; exit 3; }\n" +
		`echo "{\"Version\":1,\"AccessKeyId\":\"run$#$1\",\"SecretAccessKey\":\"s\"}"`
	check(t, os.Mkdir(filepath.Join(home, ".aws"), 0o700))
	for name, text := range map[string]string{
		".aws/credentials": "\ufeff[work]\r\naws_access_key_id = filed\r\naws_secret_access_key = s\r\n",
		".aws/config":      fill(testProfiles), "keys": program, "my keys": program, "token": "jwt",
	} {
		check(t, os.WriteFile(filepath.Join(home, name), []byte(text), 0o700))
	}
	const keys, pod = "AWS_ACCESS_KEY_ID=set AWS_SECRET_ACCESS_KEY=s", "AWS_WEB_IDENTITY_TOKEN_FILE=HOME/token AWS_ROLE_ARN=p"
	const container, instance = "AWS_CONTAINER_CREDENTIALS_FULL_URI=MOCK/task", "AWS_EC2_METADATA_SERVICE_ENDPOINT=MOCK"
	for _, c := range []struct{ profile, variables, want string }{
		{"work", "", "^http://127.0.0.1:1 eu-west-1 filed $"},
		{"", "AWS_DEFAULT_PROFILE=work", " filed $"},
		{"work", "AWS_REGION=r AWS_ENDPOINT_URL=http://127.0.0.1:2 " + keys, "^http://127.0.0.1:2 r set $"},
		{"work", "AWS_ENDPOINT_URL=127.0.0.1:1", "has to be like https://host:port"},
		{"", "", "^there are no credentials"},
		{"", "AWS_ACCESS_KEY_ID=set", "only one of"},
		{"none", keys, ` set AWS_PROFILE is not used`},
		{"bare", "", " bare quoted $"},
		{"two words", "", " run0 $"},
		{"quoted", "", " run1a b c $"},
		{"only quoted", "", " run0 $"},
		{"failing", "", "credential_process .* exit status 3: locked"},
		{"served", "AWS_ENDPOINT_URL_STS=", `^http://127.0.0.1:3  r\(filed\) $`},
		{"unserved", keys, "services .* not used.*endpoint_url below .*use_fips_endpoint .*use_accelerate_endpoint "},
		{"virtual", keys, "^http://127.0.0.1:1 .*addressing_style .*ignore_configured_endpoint_urls "},
		{"role", "", ` r\(run0\+x\) $`},
		{"role", keys, " set role_arn .* is not used"},
		{"chained", "", ` c\(r\(run0\+x\)\) $`},
		{"self", "", ` s\(own\) $`},
		{"web", "", ` w\(jwt\) $`},
		{"", pod, ` p\(jwt\) $`},
		{"work", pod, " filed AWS_WEB_IDENTITY_TOKEN_FILE is not used"},
		{"work", "AWS_ROLE_ARN=p", " filed AWS_ROLE_ARN is not used"},
		{"", container, " task $"},
		{"ecs", container, ` e\(task\) $`},
		{"", instance, " instance $"},
		{"ec2", instance, ` e\(instance\) $`},
		{"ec2", "", "role_arn .* needs AWS_EC2_METADATA_SERVICE_ENDPOINT"},
		{"metadata", "", " instance $"},
		{"metadata", "AWS_EC2_METADATA_DISABLED=true", "^there are no credentials"},
		{"refused", "", "^get credentials by role_arn .*not you"},
		{"mfa", "", "role_arn .* mfa_serial .* export-credentials --profile mfa"},
		{"sourceless", "", " own role_arn .* is not used: .* neither source_profile"},
		{"indented", keys, "^http://127.0.0.1:5 in set endpoint_url below "},
		{"variables", keys, " set role_arn .* is not used: .* replace credential_source by source_profile"},
		{"ping", "", "leads back"},
	} {
		variables := map[string]string{"HOME": home, "AWS_PROFILE": c.profile, "AWS_ENDPOINT_URL_STS": mock}
		for _, pair := range strings.Fields(c.variables) {
			name, value, _ := strings.Cut(pair, "=")
			variables[name] = fill(value)
		}
		if got := describeSettings(t, variables, mock); !regexp.MustCompile(c.want).MatchString(got) {
			t.Errorf("the profile %q with %s gives %q, want %s", c.profile, c.variables, got, c.want)
		}
	}
}

// describeSettings returns the endpoint, the region, the key and the warnings, or an error.
func describeSettings(t *testing.T, variables map[string]string, sts string) string {
	getenv := func(name string) string { return variables[name] }
	s, err := readSettings(getenv)
	if err != nil {
		return err.Error()
	}
	e, err := readEnvironment(getenv)
	check(t, err)
	if address, _ := e.stsEndpoint(); address != sts {
		return "the endpoint of STS is " + address
	}
	value, err := newKeySource("S3", getenv, http.DefaultTransport).Keys(t.Context())
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(s.endpoint, " ", s.region, " ", value.ID, " ", strings.Join(s.warnings, "; "))
}

func TestEndpointOfSTS(t *testing.T) {
	t.Parallel()
	for general, want := range map[string]string{
		"http://127.0.0.1:1": "http://127.0.0.1:1", "https://s3.eu-west-1.amazonaws.com": "",
		"https://bucket.vpce-1.s3.eu-west-1.vpce.amazonaws.com": "",
	} {
		e := environment{getenv: func(string) string { return "" }, profile: section{"endpoint_url": general}}
		if got := e.endpoint("sts"); got != want {
			t.Errorf("endpoint_url = %s gives %q for STS", general, got)
		}
	}
}
