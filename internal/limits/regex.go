package limits

// Limits on a regular expression that a client supplies (internal/boundedregex). Its length and
// size are bounded by GroupRegexBytes and GroupRegexSize.
const (
	// RegexFoldedRunes is the maximum number of non-ASCII code points in all case-insensitive ranges
	// of one expression.
	//
	// The parser folds the case of each code point separately. One range over all of Unicode fits.
	RegexFoldedRunes = 1 << 17
	// RegexUnicodeClasses is the maximum number of Unicode classes (\p and \P) in one expression.
	//
	// Each is up to 700 ranges that the parser sorts.
	RegexUnicodeClasses = 100
	// RegexDepth is the maximum nesting depth of groups.
	//
	// The parser simplifies the contents of a group again at each level.
	RegexDepth = 50
	// RegexPrefixWork is the maximum number of classes, groups and counted repetitions in an
	// expression, multiplied by that number in its longest alternative.
	//
	// It bounds the parser's search for common prefixes. 1,300 topic names with three dots each come
	// to 12,000.
	RegexPrefixWork = 1_000_000

	// RegexMatchMs is how long one ListTransactions request may spend matching its pattern.
	RegexMatchMs = 1_000
	// RegexUninterruptedSteps is the matching between two looks at the clock, about 10 ms at most.
	RegexUninterruptedSteps = 1_000_000
)
