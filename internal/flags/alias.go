package flags

// Set is a FlagSet of package flag or pflag.
type Set interface {
	Func(name, usage string, set func(value string) error)
	Set(name, value string) error
}

// AliasBootstrapServer adds --bootstrap-server, as Kafka's tools call it, to a set that has
// --bootstrap.
func AliasBootstrapServer(flags Set) {
	flags.Func("bootstrap-server", "the same as --bootstrap `host:port`", func(value string) error {
		return flags.Set("bootstrap", value)
	})
}
