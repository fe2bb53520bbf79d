package codec

import (
	"strings"

	"kaas/internal/limits"
)

// Session is what is known about one connection. Its fields are written on the
// connection's event loop only (on opening, by ApiVersions and by the SASL
// exchange) and are read by the handlers of later requests of the same
// connection; a request is dispatched on the same loop after the write, which
// orders the two.
type Session struct {
	// Each request touches Context, Principal and RemoteHost, which therefore stand first.

	// Context is the broker's own state of the connection.
	Context any
	// Principal is Kafka's string form, "User:ANONYMOUS" without authentication.
	Principal string
	// RemoteHost is the address of the client.
	RemoteHost string

	// ID is unique for the life of the process.
	ID uint64
	// Listener is the Kafka listener name that the client came by; LocalHost and
	// LocalPort are the address that it connected to.
	Listener  string
	LocalHost string
	LocalPort int32
	// RemotePort is the port of the client.
	RemotePort int32
	// ClientSoftwareName and ClientSoftwareVersion come with ApiVersions v3+
	// (KIP-511), empty before. They are cut by KeptText.
	ClientSoftwareName    string
	ClientSoftwareVersion string
}

// AnonymousPrincipal is the principal of a connection that does not authenticate.
const AnonymousPrincipal = "User:ANONYMOUS"

// CommandsClientName is the client software name that kaas's own commands send in ApiVersions, and
// their default client id.
const CommandsClientName = "kaas-cli"

// KeptText returns the part of a client's text that its connection may keep. The budget counts a
// fixed size for each connection.
func KeptText(text string) string {
	if len(text) <= limits.ClientTextBytes {
		return text
	}
	return strings.Clone(text[:limits.ClientTextBytes])
}
