package text

import (
	"regexp"
	"strings"
)

// These functions hide the credentials in URLs that are shown or logged. They hide the whole login,
// because a token may stand in the user's place, and the query, which may hold a key or a
// signature.

const hidden = "[hidden]"

var (
	loginInText = regexp.MustCompile(`://[^/\s]*@`)
	queryInText = regexp.MustCompile(`(://[^\s"?]*\?)[^\s"]+`)
	scheme      = regexp.MustCompile(`^\s*[A-Za-z][A-Za-z0-9+.-]*://`)
	urlKey      = regexp.MustCompile(`\.(urls?|uri|address|endpoint)$`)
)

// RedactMessage hides the credentials of the well-formed URLs in a message.
func RedactMessage(text string) string {
	text = loginInText.ReplaceAllLiteralString(text, "://"+hidden+"@")
	return queryInText.ReplaceAllString(text, "${1}"+hidden)
}

// RedactURL takes a URL or a list of them. It does not parse, because errors quote malformed values, as
// when the scheme is missing or a password has a slash. So it hides everything up to the last @.
func RedactURL(value string) string {
	if strings.HasPrefix(value, "file:") {
		return value
	}
	prefix := scheme.FindString(value)
	rest := value[len(prefix):]
	if at := strings.LastIndexByte(rest, '@'); at >= 0 {
		login := rest[:at]
		if strings.Contains(login, "?") { // the @ may be in the query, or the ? in the password
			return prefix + hidden
		}
		if isPath := strings.Contains(login, "/") && !strings.ContainsAny(login, ":@"); !isPath {
			rest = hidden + rest[at:]
		}
	}
	if base, _, found := strings.Cut(rest, "?"); found {
		rest = base + "?" + hidden
	}
	return prefix + rest
}

// RedactSetting is RedactURL for the configuration keys that take URLs, and returns other values unchanged.
func RedactSetting(key, value string) string {
	if strings.ContainsAny(value, "@?") && urlKey.MatchString(key) {
		return RedactURL(value)
	}
	return value
}
