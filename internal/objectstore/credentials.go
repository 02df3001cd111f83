package objectstore

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"leat/internal/usertext"
)

// keyProvider gets credentials. They never expire if their Expiration is zero or rereadEachTime.
type keyProvider func(*credentials.CredContext) (credentials.Value, error)

// rereadEachTime is the Expiration of the keys in a file, so that a change of it takes effect at once.
var rereadEachTime = time.Unix(1, 0)

// findCredentials returns the first provider that is configured. It does not call it.
func (e *environment) findCredentials(service string) (keyProvider, error) {
	id, secret := e.getenv("AWS_ACCESS_KEY_ID"), e.getenv("AWS_SECRET_ACCESS_KEY")
	role, hasRole := inProfile("role_arn", e.name), e.profile["role_arn"] != ""
	if (id == "") != (secret == "") {
		return nil, errors.New("only one of AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY is set")
	}
	if id != "" {
		if hasRole {
			remedy := "unset it to assume the role"
			if e.profile["credential_source"] == "Environment" {
				remedy = "to assume the role, move the keys to a profile, and replace credential_source by source_profile"
			}
			e.unused(role, "AWS_ACCESS_KEY_ID comes first, as for the AWS command line; %s", remedy)
		}
		return fixedKeys(id, secret, cmp.Or(e.getenv("AWS_SESSION_TOKEN"), e.getenv("AWS_SECURITY_TOKEN")), false), nil
	}
	var provider keyProvider
	var noRole error
	if hasRole {
		if provider, noRole = e.role(e.name, nil); noRole == nil {
			return provider, nil
		}
	}
	switch provider = e.ownCredentials(e.name); {
	case provider == nil:
		provider = e.machineCredentials()
	case e.getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "":
		e.unused("AWS_WEB_IDENTITY_TOKEN_FILE", "the credentials of the AWS profile %q come first", e.name)
	}
	switch {
	case provider == nil && hasRole:
		return nil, fmt.Errorf("%s cannot be used: %w", role, noRole)
	case provider == nil && e.profile["login_session"] != "":
		return nil, fmt.Errorf("%s cannot be used: %s", inProfile("login_session", e.name), exportAdvice(e.name))
	case provider == nil:
		return nil, fmt.Errorf("there are no credentials for %s: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or put "+
			"them into the profile %q of %s; for the role of an EC2 instance, set AWS_EC2_METADATA_SERVICE_ENDPOINT",
			service, e.name, e.keyFile)
	case hasRole:
		e.unused(role, "%v", noRole)
	case e.getenv("AWS_ROLE_ARN") != "" && e.getenv("AWS_WEB_IDENTITY_TOKEN_FILE") == "":
		e.unused("AWS_ROLE_ARN", "it needs AWS_WEB_IDENTITY_TOKEN_FILE; otherwise write role_arn in a profile")
	}
	return provider, nil
}

func exportAdvice(profile string) string {
	return "select another profile that has credential_process = aws configure export-credentials --profile " + profile
}

// fixedKeys returns a provider of these keys.
func fixedKeys(id, secret, token string, ofFile bool) keyProvider {
	return func(*credentials.CredContext) (credentials.Value, error) {
		v := credentials.Value{
			AccessKeyID: id, SecretAccessKey: secret, SessionToken: token, SignerType: credentials.SignatureV4,
		}
		if ofFile {
			v.Expiration = rereadEachTime
		}
		return v, nil
	}
}

// ownCredentials returns the credentials that a profile has without a role, nil if there are none.
func (e *environment) ownCredentials(name string) keyProvider {
	switch p := e.sections["profile "+name]; {
	case p["aws_access_key_id"] != "":
		token := cmp.Or(p["aws_session_token"], p["aws_security_token"])
		return fixedKeys(p["aws_access_key_id"], p["aws_secret_access_key"], token, true)
	case p["sso_role_name"] != "":
		return named(inProfile("SSO", name), (&credentials.FileAWSCredentials{Profile: name}).RetrieveWithCredContext)
	case p["credential_process"] != "":
		return named(inProfile("credential_process", name), processKeys(p["credential_process"], e.getenv("HOME")))
	}
	return nil
}

// machineCredentials returns the credentials of a pod, a container or an EC2 instance, nil if there are none.
func (e *environment) machineCredentials() keyProvider {
	if file := e.getenv("AWS_WEB_IDENTITY_TOKEN_FILE"); file != "" {
		return named("AWS_WEB_IDENTITY_TOKEN_FILE",
			e.webIdentity(file, e.getenv("AWS_ROLE_ARN"), e.getenv("AWS_ROLE_SESSION_NAME")))
	}
	if provider := e.container(); provider != nil {
		return provider
	}
	return e.instance()
}

func (e *environment) webIdentity(tokenFile, role, session string) keyProvider {
	var iam credentials.IAM
	iam.Endpoint, _ = e.stsEndpoint()
	iam.EKSIdentity.TokenFile = usertext.Path(tokenFile, e.getenv("HOME"))
	iam.EKSIdentity.RoleARN, iam.EKSIdentity.RoleSessionName = role, session
	return iam.RetrieveWithCredContext
}

func (e *environment) container() keyProvider {
	var iam credentials.IAM
	iam.Container.CredentialsRelativeURI = e.getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")
	iam.Container.CredentialsFullURI = e.getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI")
	if iam.Container.CredentialsRelativeURI == "" && iam.Container.CredentialsFullURI == "" {
		return nil
	}
	return named("the role of the container", iam.RetrieveWithCredContext)
}

// instance returns the credentials of an EC2 instance. Unlike the AWS tools, it returns nil unless a setting names the
// address of the metadata service. On other machines than those of EC2, the usual address may belong to anybody.
func (e *environment) instance() keyProvider {
	const variable, disabled = "AWS_EC2_METADATA_SERVICE_ENDPOINT", "AWS_EC2_METADATA_DISABLED"
	address := e.getenv(variable)
	switch {
	case e.switchedOn(disabled, "") == "":
		address = cmp.Or(address, e.profile["ec2_metadata_service_endpoint"])
	case address != "":
		e.unused(disabled, "%s comes first; unset it to leave the metadata service alone", variable)
	}
	if address == "" {
		return nil
	}
	return named("the role of the EC2 instance", (&credentials.IAM{Endpoint: address}).RetrieveWithCredContext)
}

// role returns the credentials of the role of a profile. chain has the profiles that have led to it by source_profile.
func (e *environment) role(name string, chain []string) (keyProvider, error) {
	p, what := e.sections["profile "+name], inProfile("role_arn", name)
	if file := p["web_identity_token_file"]; file != "" {
		return named(what, e.webIdentity(file, p["role_arn"], p["role_session_name"])), nil
	}
	if p["mfa_serial"] != "" {
		return nil, errors.New("mfa_serial needs a code, for which Leat cannot ask: " + exportAdvice(name))
	}
	seconds, err := strconv.Atoi(cmp.Or(p["duration_seconds"], "3600"))
	if err != nil {
		return nil, errors.New("duration_seconds is not a number")
	}
	caller, err := e.caller(name, chain)
	if err != nil {
		return nil, err
	}
	address, region := e.stsEndpoint()
	return func(cc *credentials.CredContext) (credentials.Value, error) {
		keys, err := caller(cc)
		if err != nil {
			return keys, err
		}
		sts := &credentials.STSAssumeRole{STSEndpoint: address, Options: credentials.STSAssumeRoleOptions{
			AccessKey: keys.AccessKeyID, SecretKey: keys.SecretAccessKey, SessionToken: keys.SessionToken,
			Location: region, DurationSeconds: seconds, RoleARN: p["role_arn"], ExternalID: p["external_id"],
			RoleSessionName: cmp.Or(p["role_session_name"], "leat"),
		}}
		return named(what, sts.RetrieveWithCredContext)(cc)
	}, nil
}

// caller returns the credentials with which the role of a profile is assumed.
func (e *environment) caller(name string, chain []string) (provider keyProvider, err error) {
	p := e.sections["profile "+name]
	lack := "the profile has neither source_profile, nor credential_source, nor web_identity_token_file"
	switch from, kind := p["source_profile"], p["credential_source"]; {
	case from != "":
		other := e.sections["profile "+from]
		if from != name && other["role_arn"] != "" && other["aws_access_key_id"] == "" {
			if slices.Contains(chain, from) {
				return nil, fmt.Errorf("source_profile leads back to the profile %q", from)
			}
			return e.role(from, append(chain, name))
		}
		provider, lack = e.ownCredentials(from), fmt.Sprintf("its source_profile %q has no credentials", from)
	case kind == "EcsContainer":
		provider, lack = e.container(), "credential_source needs AWS_CONTAINER_CREDENTIALS_RELATIVE_URI or _FULL_URI"
	case kind == "Ec2InstanceMetadata":
		provider, lack = e.instance(), "credential_source needs AWS_EC2_METADATA_SERVICE_ENDPOINT"
	case kind != "":
		lack = fmt.Sprintf("credential_source = %s gives no credentials; use source_profile", kind)
	}
	if provider == nil {
		return nil, errors.New(lack)
	}
	return provider, nil
}

// named returns a provider that tries again if it gets no answer, and whose errors say which setting they come from.
func named(setting string, provider keyProvider) keyProvider {
	return func(cc *credentials.CredContext) (v credentials.Value, err error) {
		retry(contextOf(cc), func() (again bool) {
			v, err = provider(cc)
			failed, ok := errors.AsType[*url.Error](err)
			return ok && !failed.Timeout()
		})
		if err != nil { // not wrapped, so that it is not taken for an error of the store
			return v, fmt.Errorf("get credentials by %s: %v", setting, err)
		}
		return v, nil
	}
}
