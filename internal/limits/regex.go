package limits

// Limits on a regular expression that a client supplies (internal/boundedregex). Its length and
// size are bounded by GroupRegexBytes and GroupRegexSize.
const (
	// RegexFoldedRunes is the width of all ranges such as [à-ÿ] after a (?i), without their ASCII
	// part. The parser folds the case of each code point by itself. One range over all of Unicode fits.
	RegexFoldedRunes = 1 << 17
	// RegexUnicodeClasses counts \p and \P. Each is up to 700 ranges that the parser sorts.
	RegexUnicodeClasses = 100
	// RegexDepth of nested groups. The parser simplifies the contents of a group again at each level.
	RegexDepth = 50
	// RegexPrefixWork bounds the search for common prefixes of alternatives: the number of classes,
	// groups and counted repetitions, times that number in the longest alternative. 1,300 topic names
	// with three dots each come to 12,000.
	RegexPrefixWork = 1_000_000

	// RegexMatchMs bounds the time in which one ListTransactions matches its pattern against all ids.
	RegexMatchMs = 1_000
	// RegexUninterruptedSteps is the matching between two looks at the clock, about 10 ms at most.
	RegexUninterruptedSteps = 1_000_000
)
