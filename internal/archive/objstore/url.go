package objstore

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// maxPrefixBytes leaves half of S3's 1,024 bytes for the keys.
const maxPrefixBytes = 512

// URL is s3://bucket/prefix.
type URL struct {
	Bucket string
	Prefix string // empty, or ends with a slash
}

func (u URL) String() string { return strings.TrimSuffix("s3://"+u.Bucket+"/"+u.Prefix, "/") }

// IsURL reports whether an argument is meant as a URL and not as a directory, even if it is misspelled.
func IsURL(s string) bool {
	return strings.Contains(s, "://") || strings.HasPrefix(strings.ToLower(s), "s3:")
}

// ParseURL reads s3://bucket or s3://bucket/prefix. The prefix is taken literally, as the AWS CLI takes it.
func ParseURL(s string) (URL, error) {
	scheme, rest, hasScheme := strings.Cut(s, "://")
	if !hasScheme {
		scheme, rest = "", s
	}
	bucket, prefix, _ := strings.Cut(rest, "/")
	prefix = strings.TrimRight(prefix, "/")
	if strings.Contains(bucket, "@") || strings.Contains(bucket, ":") && strings.Contains(rest, "@") { // never print a password
		return URL{}, errors.New("the URL of the bucket contains credentials; write s3://bucket/prefix and set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	}
	if base, _, found := strings.Cut(s, "?"); found { // a query may hold a signature
		return URL{}, fmt.Errorf("%.200q has a query; write s3://bucket/prefix and set options such as AWS_REGION in the environment", base)
	}
	switch {
	case !strings.EqualFold(scheme, "s3") || strings.Contains(bucket, ":"):
		return URL{}, fmt.Errorf("%.200q is not s3://bucket/prefix; the address of a server other than AWS belongs in AWS_ENDPOINT_URL", s)
	case !regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{1,253}[A-Za-z0-9]$`).MatchString(bucket):
		return URL{}, fmt.Errorf("%.200q names no valid bucket; write s3://bucket/prefix", s)
	case len(prefix) > maxPrefixBytes || !utf8.ValidString(prefix) || strings.ContainsFunc(prefix, unicode.IsControl):
		return URL{}, fmt.Errorf("the prefix of %.200q must be at most %d bytes of printable text", s, maxPrefixBytes)
	case prefix == "":
		return URL{Bucket: bucket}, nil
	}
	for part := range strings.SplitSeq(prefix, "/") {
		if part == "" || part == "." || part == ".." {
			return URL{}, fmt.Errorf(`the prefix of %.200q contains "//", "." or "..", which servers treat differently; remove it`, s)
		}
	}
	return URL{Bucket: bucket, Prefix: prefix + "/"}, nil
}
