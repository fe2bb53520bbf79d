package objstore

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// maxPrefixBytes leaves half of a name's 1,024 bytes for the keys.
const maxPrefixBytes = 512

// Forms names the kinds of URL in messages.
const Forms = "s3://bucket/prefix or azblob://container/prefix"

// Service is the API of an object store.
type Service int

// The services.
const (
	S3 Service = iota
	Azure
)

// syntax is how the URLs of a service look, and what to advise about a wrong one.
type syntax struct {
	scheme, form                  string
	credentials, options, address string
}

func (s Service) syntax() syntax {
	if s == Azure {
		return syntax{
			scheme:      "azblob",
			form:        "azblob://container/prefix",
			credentials: "AZURE_STORAGE_ACCOUNT and AZURE_STORAGE_KEY",
			options:     "AZURE_STORAGE_ACCOUNT and AZURE_STORAGE_SAS_TOKEN",
			address: "the account belongs in AZURE_STORAGE_ACCOUNT, and another server's address in " +
				"AZURE_STORAGE_SERVICE_ENDPOINT",
		}
	}
	return syntax{
		scheme:      "s3",
		form:        "s3://bucket/prefix",
		credentials: "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
		options:     "AWS_REGION",
		address:     "the address of a server other than AWS belongs in AWS_ENDPOINT_URL",
	}
}

// meantService also knows how other tools write Azure's URLs, so that they get the right advice.
func meantService(s string) Service {
	if regexp.MustCompile(`(?i)^(az\w*:|abfss?:|wasbs?:|https?://[^/]*\.(blob|dfs)\.core\.)|^https?:.*[?&]sig=`).MatchString(s) {
		return Azure
	}
	return S3
}

// URL is s3://bucket/prefix or azblob://container/prefix.
type URL struct {
	Service Service
	Bucket  string // or the container
	Prefix  string // empty, or ends with a slash
}

func (u URL) String() string {
	return strings.TrimSuffix(u.Service.syntax().scheme+"://"+u.Bucket+"/"+u.Prefix, "/")
}

// IsURL reports whether an argument is meant as a URL and not as a directory, even if it is misspelled.
func IsURL(s string) bool {
	s = strings.ToLower(s)
	return strings.Contains(s, "://") || strings.HasPrefix(s, "s3:") || strings.HasPrefix(s, "azblob:") ||
		hasAzureSecret(s)
}

// hasAzureSecret recognizes a connection string, and a SAS that has lost its question mark.
func hasAzureSecret(s string) bool {
	return regexp.MustCompile(`(?i)AccountKey=|SharedAccessSignature=|&sig=`).MatchString(s)
}

// ParseURL reads a URL with or without a prefix. The prefix is taken literally, as the AWS CLI takes it.
func ParseURL(s string) (URL, error) {
	scheme, rest, hasScheme := strings.Cut(s, "://")
	if !hasScheme {
		scheme, rest = "", s
	}
	bucket, prefix, _ := strings.Cut(rest, "/")
	prefix = strings.TrimRight(prefix, "/")
	u := URL{Service: meantService(s), Bucket: bucket}
	want := u.Service.syntax()
	base, _, hasQuery := strings.Cut(s, "?")
	// The first cases keep passwords and signatures out of the messages.
	switch {
	case !strings.EqualFold(scheme, "s3") && hasAzureSecret(base):
		return URL{}, errors.New("the URL of the bucket contains credentials; write azblob://container/prefix " +
			"and set AZURE_STORAGE_CONNECTION_STRING or AZURE_STORAGE_SAS_TOKEN")
	case strings.Contains(bucket, "@") || strings.Contains(bucket, ":") && strings.Contains(rest, "@"):
		return URL{}, fmt.Errorf("the URL of the bucket contains credentials; write %s and set %s",
			want.form, want.credentials)
	case hasQuery:
		return URL{}, fmt.Errorf("%.200q has a query; write %s and set options such as %s in the environment",
			base, want.form, want.options)
	case !strings.EqualFold(scheme, want.scheme) || strings.Contains(bucket, ":"):
		return URL{}, fmt.Errorf("%.200q is not %s; %s", s, Forms, want.address)
	}
	if err := u.Service.checkBucket(bucket); err != nil {
		return URL{}, fmt.Errorf("%.200q %w", s, err)
	}
	if prefix == "" {
		return u, nil
	}
	if err := u.Service.checkPrefix(prefix); err != nil {
		return URL{}, fmt.Errorf("the prefix of %.200q %w", s, err)
	}
	u.Prefix = prefix + "/"
	return u, nil
}

func (s Service) checkBucket(name string) error {
	if s == S3 {
		if !regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{1,253}[A-Za-z0-9]$`).MatchString(name) {
			return errors.New("names no valid bucket; write s3://bucket/prefix")
		}
		return nil
	}
	if len(name) < 3 || len(name) > 63 || !regexp.MustCompile(`^[a-z0-9]+(-[a-z0-9]+)*$`).MatchString(name) {
		return errors.New("names no valid container, which has 3 to 63 lower-case letters, digits and " +
			"single hyphens; write azblob://container/prefix and set AZURE_STORAGE_ACCOUNT")
	}
	return nil
}

func (s Service) checkPrefix(prefix string) error {
	if len(prefix) > maxPrefixBytes || !utf8.ValidString(prefix) || strings.ContainsFunc(prefix, unicode.IsControl) {
		return fmt.Errorf("must be at most %d bytes of printable text", maxPrefixBytes)
	}
	for part := range strings.SplitSeq(prefix, "/") {
		if part == "" || part == "." || part == ".." {
			return errors.New(`contains "//", "." or "..", which servers treat differently; remove it`)
		}
		// A listing would not find a blob that was stored under a rewritten name.
		if s == Azure && (strings.Contains(part, `\`) || strings.HasSuffix(part, ".")) {
			return errors.New("has a backslash or a part that ends with a dot, which Azure may rewrite; remove it")
		}
	}
	return nil
}
