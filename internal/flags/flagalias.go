package flags

// MERGED flagalias adds the names that Kafka's tools have for flags of kaas.

// Set is a command's set of flags.
type Set interface {
	Func(name, usage string, set func(value string) error)
	Set(name, value string) error
}

// AliasBootstrapServer adds --bootstrap-server to a set that has --bootstrap.
func AliasBootstrapServer(flags Set) {
	flags.Func("bootstrap-server", "the same as --bootstrap `host:port`", func(value string) error {
		return flags.Set("bootstrap", value)
	})
}
