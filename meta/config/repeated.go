package config

import "fmt"

// RepeatedKey is a line of a properties file that sets a key again.
type RepeatedKey struct {
	Line    int
	Message string
}

// RepeatedKeys finds the keys that a properties file sets more than once. A broker takes the last
// value, as Kafka does. Content that cannot be parsed has none; LoadBroker reports it.
func RepeatedKeys(content []byte) []RepeatedKey {
	properties, err := parseProperties(content)
	if err != nil {
		return nil
	}
	var repeated []RepeatedKey
	first := map[string]int{}
	for _, p := range properties {
		line, twice := first[p.key]
		switch {
		case !twice:
			first[p.key] = p.line
		case keyShape().MatchString(p.key): // other text may be a line of a private key
			message := fmt.Sprintf("%s is also set in line %d, and a broker takes the last value; remove one", p.key, line)
			repeated = append(repeated, RepeatedKey{p.line, message})
		}
	}
	return repeated
}
