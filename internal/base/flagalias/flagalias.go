// Package flagalias adds the names that Kafka's tools have for flags of kaas.
package flagalias

// Flags is a command's set of flags.
type Flags interface {
	Func(name, usage string, set func(value string) error)
	Set(name, value string) error
}

// BootstrapServer adds --bootstrap-server to a set that has --bootstrap.
func BootstrapServer(flags Flags) {
	flags.Func("bootstrap-server", "the same as --bootstrap `host:port`", func(value string) error {
		return flags.Set("bootstrap", value)
	})
}
