package codec

// MERGED clientname has the name by which a broker knows kaas's own commands.

// CommandsClientName is their client software name in ApiVersions, and their default client id.
const CommandsClientName = "kaas-cli"
