package flags

import "github.com/spf13/pflag"

// AliasBootstrapServer adds --bootstrap-server, as Kafka's tools call it, to a set that has
// --bootstrap.
func AliasBootstrapServer(flags *pflag.FlagSet) {
	flags.Func("bootstrap-server", "the same as --bootstrap `host:port`", func(value string) error {
		return flags.Set("bootstrap", value)
	})
}
