package tlsconfig

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"
)

// Rules are the parsed value of ssl.principal.mapping.rules.
type Rules []rule

// rule is DEFAULT if pattern is nil.
type rule struct {
	pattern  *regexp.Regexp
	whole    *regexp.Regexp      // pattern, anchored at both ends
	atEnd    *regexp.Regexp      // one character, then pattern matching nothing at the end
	template string              // the replacement, in the syntax of regexp.Expand
	convert  func(string) string // nil keeps the case
}

const whitespace = " \t\r\n"

var ruleSyntax = regexp.MustCompile(`^(?:DEFAULT|RULE:((?:\\.|[^\\/])*)/((?:\\.|[^\\/])*)/([LU]?))\s*(?:,|$)`)

// ParseRules parses a list of DEFAULT and RULE:pattern/replacement/[LU]. An empty list is DEFAULT.
func ParseRules(text string) (Rules, error) {
	var rules Rules
	for {
		if text = strings.TrimLeft(text, whitespace+","); text == "" {
			break
		}
		match := ruleSyntax.FindStringSubmatch(text)
		if match == nil {
			return nil, fmt.Errorf("rule %d is invalid at %.100q; write DEFAULT or RULE:pattern/replacement/ with an optional L or U", len(rules)+1, text)
		}
		var r rule
		if strings.HasPrefix(text, "RULE:") {
			var err error
			if r, err = compileRule(match[1], match[2], match[3]); err != nil {
				return nil, fmt.Errorf("rule %d: %w", len(rules)+1, err)
			}
		}
		rules, text = append(rules, r), text[len(match[0]):]
	}
	if len(rules) == 0 {
		return Rules{{}}, nil
	}
	return rules, nil
}

func compileRule(pattern, replacement, flag string) (r rule, err error) {
	if r.pattern, err = regexp.Compile(pattern); err == nil {
		r.whole, err = regexp.Compile(`\A(?:` + pattern + `)\z`)
	}
	if err == nil {
		r.atEnd, err = regexp.Compile(`\A(?s:.)(?:` + pattern + `)\z`)
	}
	if err != nil {
		return r, fmt.Errorf("%w; patterns have RE2 syntax, without lookaround and backreferences", err)
	}
	switch flag {
	case "L":
		r.convert = strings.ToLower
	case "U":
		r.convert = strings.ToUpper
	}
	r.template, err = translateReplacement(replacement, r.pattern)
	return r, err
}

var replacementToken = regexp.MustCompile(`\\.|\$\{\w*\}|\$[0-9]*`)

// translateReplacement turns a replacement of Java's Matcher into a template of regexp.Expand.
func translateReplacement(replacement string, pattern *regexp.Regexp) (template string, err error) {
	template = replacementToken.ReplaceAllStringFunc(replacement, func(token string) string {
		switch {
		case token[0] == '\\':
			return strings.ReplaceAll(token[1:], "$", "$$")
		case token == "$":
			err = errors.New(`the replacement has a $ without a group; write \$ for the character`)
			return ""
		case token[1] == '{':
			if pattern.SubexpIndex(token[2:len(token)-1]) < 0 {
				err = fmt.Errorf("the pattern has no group for %.100s", token)
			}
			return token
		}
		// Java takes as many digits as still name a group. Kafka keeps the rest as text.
		group, end := 0, 1
		for ; end < len(token) && group*10+int(token[end]-'0') <= pattern.NumSubexp(); end++ {
			group = group*10 + int(token[end]-'0')
		}
		if end == 1 {
			return "$" + token
		}
		return fmt.Sprintf("${%d}%s", group, token[end:])
	})
	return template, err
}

// Apply returns the user name that the first matching rule gives a distinguished name.
func (rules Rules) Apply(subject string) (string, error) {
	for _, r := range rules {
		if r.pattern == nil {
			return subject, nil
		}
		if r.whole.MatchString(subject) {
			return r.replace(subject), nil
		}
	}
	return "", fmt.Errorf("no rule in ssl.principal.mapping.rules matches the certificate of %.300q; add one, or DEFAULT at the end", subject)
}

func (r rule) replace(subject string) string {
	name := r.pattern.ReplaceAllString(subject, r.template)
	// Unlike Go, Java also replaces an empty match that directly follows another match, so that
	// RULE:.*/a/ gives "aa". ACLs that were written for Kafka have that name.
	_, size := utf8.DecodeLastRuneInString(subject)
	if r.atEnd.MatchString(subject[len(subject)-size:]) {
		if all := r.pattern.FindAllStringIndex(subject, -1); len(all) > 0 && all[len(all)-1][0] < len(subject) && all[len(all)-1][1] == len(subject) {
			name += string(r.pattern.ExpandString(nil, r.template, "", nil))
		}
	}
	if r.convert != nil {
		return r.convert(name)
	}
	return name
}
