package ecmaregex

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"
	"unsafe"

	"github.com/dlclark/regexp2/v2/syntax"
)

// class is a set of characters. Neither a Unicode property nor case folding is written out as ranges,
// because a few bytes of a pattern would then take kilobytes, or milliseconds.
type class struct {
	ranges     []span
	properties []property
	// folds adds the other cases of the members. negated applies after that.
	folds, negated bool

	// ascii has a bit for each member below 128, and work is what the test of another character costs.
	ascii [2]uint64
	work  int
}

type span struct{ first, last rune }

type property struct {
	has     func(rune) bool
	negated bool
}

// Each of these lists the first and the last characters of its ranges, in ascending order.
const (
	digits = "09"
	words  = "09AZ__az"
	// foldedWords adds the two characters that are other cases of s and k.
	foldedWords = words + "\u017f\u017f\u212a\u212a"
	spaces      = "\t\r  \u00a0\u00a0\u1680\u1680\u2000\u200a\u2028\u2029\u202f\u202f\u205f\u205f\u3000\u3000\ufeff\ufeff"
	lineEnds    = "\n\n\r\r\u2028\u2029"
)

// posixClasses are what Go writes as [[:digit:]], and Java as \p{Digit}.
var posixClasses = map[string]string{
	"lower": "az", "upper": "AZ", "alpha": "AZaz", "digit": digits, "alnum": "09AZaz", "xdigit": "09AFaf",
	"punct": "!/:@[`{~", "graph": "!~", "print": " ~", "blank": "\t\t  ", "space": "\t\r  ",
	"cntrl": "\x00\x1f\x7f\x7f", "ascii": "\x00\x7f", "word": words,
}

// addRanges takes one of the lists above.
func (s *class) addRanges(list string, negated bool) {
	bounds := []rune(list)
	if negated {
		bounds = slices.Concat([]rune{-1}, bounds, []rune{unicode.MaxRune + 1})
	}
	for pair := range slices.Chunk(bounds, 2) {
		if negated {
			s.ranges = append(s.ranges, span{pair[0] + 1, pair[1] - 1})
		} else {
			s.ranges = append(s.ranges, span{pair[0], pair[1]})
		}
	}
}

// addProperty takes the name in \p{...}. It returns false if that is unknown.
func (s *class) addProperty(name string, negated bool) bool {
	has := unicodeProperty(name)
	if list, ok := posixClasses[strings.ToLower(name)]; ok && has == nil {
		s.addRanges(list, negated)
		return true
	}
	// Java writes IsLetter and IsGreek, and Go writes Greek.
	bare := strings.TrimPrefix(name, "Is")
	for _, spelling := range [...]string{bare, "Script=" + bare} {
		if has == nil {
			has = unicodeProperty(spelling)
		}
	}
	if has != nil {
		s.properties = append(s.properties, property{has, negated})
	}
	return has != nil
}

// knownProperties has only valid names, of which there are less than 2,000.
var knownProperties sync.Map

// unicodeProperty returns nil for a name that ECMA-262 lacks. Package unicode has neither those names
// nor all of the data, such as Emoji and Script_Extensions.
func unicodeProperty(name string) (has func(rune) bool) {
	if known, ok := knownProperties.Load(name); ok {
		return known.(func(rune) bool)
	}
	tree, err := syntax.Parse(`\p{`+name+`}`, syntax.ParseOptions{RegexOptions: syntax.ECMAScript | syntax.Unicode})
	if err != nil {
		return nil
	}
	switch n := tree.Root.Children[0]; n.T {
	case syntax.NtSet:
		has = n.Set.Contains
	case syntax.NtOne:
		has = func(c rune) bool { return c == n.Ch }
	default:
		return nil
	}
	knownProperties.Store(strings.Clone(name), has)
	return has
}

// finish prepares a class for matching, and returns the heap that it keeps.
func (s *class) finish() (sizeBytes int) {
	slices.SortFunc(s.ranges, func(a, b span) int { return cmp.Compare(a.first, b.first) })
	merged := s.ranges[:0]
	for _, r := range s.ranges {
		if n := len(merged); n > 0 && r.first <= merged[n-1].last+1 {
			merged[n-1].last = max(merged[n-1].last, r.last)
		} else if r.first <= r.last {
			merged = append(merged, r)
		}
	}
	s.ranges = slices.Clone(merged)
	for c := range rune(utf8.RuneSelf) {
		if s.has(c) {
			s.ascii[c/64] |= 1 << (c % 64)
		}
	}
	s.work = 1 + 2*len(s.properties)
	if s.folds {
		s.work = 4 + 3*s.work
	}
	return int(unsafe.Sizeof(*s)) + 8*cap(s.ranges) + 16*cap(s.properties)
}

func (s *class) hasASCII(c byte) bool { return s.ascii[c/64%2]&(1<<(c%64)) != 0 }

func (s *class) has(c rune) bool {
	found := s.lists(c)
	if s.folds {
		for other := unicode.SimpleFold(c); other != c && !found; other = unicode.SimpleFold(other) {
			found = s.lists(other)
		}
	}
	return found != s.negated
}

func (s *class) lists(c rune) bool {
	i, _ := slices.BinarySearchFunc(s.ranges, c, func(r span, c rune) int { return int(r.last - c) })
	if i < len(s.ranges) && s.ranges[i].first <= c {
		return true
	}
	return slices.ContainsFunc(s.properties, func(p property) bool { return p.has(c) != p.negated })
}
