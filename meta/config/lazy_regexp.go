package config

import (
	"regexp"
	"sync"
)

// lazyRegexp compiles a pattern on first use. A long one, or one with a count such as {1,253}, takes
// up to 200 KB, and most brokers never need it.
func lazyRegexp(pattern string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) })
}
