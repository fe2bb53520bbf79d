package config

import (
	"cmp"
	"errors"
	"regexp"
	"strings"
	"sync"
	"time"
)

var isoDurationPattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^\+?p(?:(\d+)d)?(?:t((?:\d+h)?(?:\d+m)?(?:\d+(?:[.,]\d{0,9})?s)?))?$`)
})

// ParseISODuration reads days, hours, minutes and seconds, as in P1DT2H3M4.5S, in either case. It refuses
// negative durations and those above 292 years.
func ParseISODuration(text string) (time.Duration, error) {
	text = strings.ToLower(text)
	m := isoDurationPattern().FindStringSubmatch(text)
	if m == nil || m[1]+m[2] == "" || strings.HasSuffix(text, "t") {
		return 0, errors.New("not a duration")
	}
	// Days are repeated as hours, so that ParseDuration notices an overflow.
	return time.ParseDuration(strings.Repeat(cmp.Or(m[1], "0")+"h", 24) + strings.Replace(m[2], ",", ".", 1))
}
