package objectstore

import (
	"cmp"
	"errors"
	"net"
	"net/url"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"

	"leat/internal/usertext"
)

// settings say how to reach S3.
type settings struct {
	endpoint   *url.URL
	region     string // "" = ask the store
	addressing minio.BucketLookupType
	caBundle   string // a file, "" = the certificates of the system
	encryption encrypt.ServerSide
	warnings   []string
}

// Warnings returns a sentence for each setting of the AWS tools that is present but not used for S3. It is empty if the
// settings cannot be used at all, because New then returns an error.
func Warnings(getenv func(string) string) []string {
	s, _ := readSettings(getenv)
	return s.warnings
}

// readSettings reads the variables and files that the AWS command line reads. Variables come before the profile.
func readSettings(getenv func(string) string) (s settings, err error) {
	e, err := readEnvironment(getenv)
	if err != nil {
		return s, err
	}
	s.region = e.region()
	s.caBundle = usertext.Path(cmp.Or(getenv("AWS_CA_BUNDLE"), e.profile["ca_bundle"]), getenv("HOME"))
	configured := e.endpoint("s3")
	s.endpoint, err = url.Parse(cmp.Or(configured, "https://s3.amazonaws.com"))
	if err != nil || s.endpoint.Scheme != "http" && s.endpoint.Scheme != "https" || s.endpoint.Host == "" ||
		s.endpoint.User != nil || len(s.endpoint.Path) > 1 {
		return s, errors.New("AWS_ENDPOINT_URL, or endpoint_url in the profile, has to be like https://host:port")
	}
	if s.encryption, err = parseEncryption(getenv(encryptionVariable)); err != nil {
		return s, err
	}
	s.addressing = e.addressing(s.endpoint.Hostname())
	e.checkEndpointSettings(configured != "")
	if _, err := e.findCredentials("S3"); err != nil {
		return s, err
	}
	s.warnings = e.warnings
	return s, nil
}

func (e *environment) region() string {
	return cmp.Or(e.getenv("AWS_REGION"), e.getenv("AWS_DEFAULT_REGION"), e.profile["region"])
}

// endpoint returns the configured endpoint of the service "s3" or "sts", "" if there is none.
func (e *environment) endpoint(service string) string {
	general := func(address string) string {
		if u, err := url.Parse(address); err == nil && service != "s3" && isAmazonS3(u.Hostname()) {
			return "" // it cannot be meant for another service
		}
		return address
	}
	return cmp.Or(e.getenv("AWS_ENDPOINT_URL_"+strings.ToUpper(service)), general(e.getenv("AWS_ENDPOINT_URL")),
		e.sections["services "+e.profile["services"]][service+".endpoint_url"], general(e.profile["endpoint_url"]))
}

// isAmazonS3 reports whether a host is like s3.amazonaws.com or bucket.vpce-1.s3.eu-west-1.vpce.amazonaws.com.
func isAmazonS3(host string) bool {
	return strings.HasSuffix(strings.TrimSuffix(host, ".cn"), ".amazonaws.com") && strings.Contains("."+host, ".s3")
}

// stsEndpoint returns the address of the service that hands out the credentials of roles, and its region.
func (e *environment) stsEndpoint() (address, region string) {
	region = e.region()
	switch address = e.endpoint("sts"); {
	case address != "":
	case region == "":
		address = "https://sts.amazonaws.com"
	case strings.HasPrefix(region, "cn-"):
		address = "https://sts." + region + ".amazonaws.com.cn"
	default:
		address = "https://sts." + region + ".amazonaws.com"
	}
	return address, cmp.Or(region, "us-east-1")
}

// addressing returns whether the name of a bucket is part of the host or of the path.
func (e *environment) addressing(host string) minio.BucketLookupType {
	switch e.profile["s3.addressing_style"] {
	case "path":
		return minio.BucketLookupPath
	case "virtual":
		if strings.Contains(host, ".") && net.ParseIP(host) == nil {
			return minio.BucketLookupDNS
		}
		e.unused(inProfile("addressing_style", e.name), "%s is not a domain that can have the bucket in front", host)
	}
	return minio.BucketLookupAuto
}

// checkEndpointSettings warns about the settings that would select another endpoint.
func (e *environment) checkEndpointSettings(configured bool) {
	if name := e.profile["services"]; name != "" && e.sections["services "+name] == nil {
		e.unused(inProfile("services", e.name), "there is no section [services %s]", name)
	}
	if e.profile["s3.endpoint_url"] != "" {
		e.unused(inProfile(`endpoint_url below "s3 ="`, e.name), "write it on a line of the profile itself, not indented")
	}
	if configured {
		if name := e.switchedOn("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "ignore_configured_endpoint_urls"); name != "" {
			e.unused(name, "to reach S3 itself, set AWS_ENDPOINT_URL_S3=https://s3.amazonaws.com")
		}
		return
	}
	if name := e.switchedOn("AWS_USE_FIPS_ENDPOINT", "use_fips_endpoint"); name != "" {
		e.unused(name, "set AWS_ENDPOINT_URL_S3=https://s3-fips.REGION.amazonaws.com instead")
	}
	if strings.EqualFold(e.profile["s3.use_accelerate_endpoint"], "true") {
		e.unused(inProfile("use_accelerate_endpoint", e.name), "files go to the usual endpoint of the bucket")
	}
}
