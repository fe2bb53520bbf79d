// Package clientname has the name by which a broker knows kaas's own commands.
package clientname

// Commands is their client software name in ApiVersions, and their default client id.
const Commands = "kaas-cli"
