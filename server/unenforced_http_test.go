package server

import (
	"testing"
)

func TestDenyWithoutAnAuthorizerEndsHTTPLogins(t *testing.T) {
	t.Parallel()
	c := startIn(t, t.TempDir(), "http.address=127.0.0.1:0", plainSchemas, listedRoot, "sasl.enabled.mechanisms=PLAIN",
		"listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.2:0")
	c.putUser("ann", "pw")
	registry := callerOf(t, c.Server)
	for _, denied := range []string{"ann", "root", "*"} {
		putACL(t, c.Server, denied, "deny")
		for name, password := range map[string]string{"ann": "pw", "root": "listed"} {
			if denied == name || denied == "*" {
				registry.as(name, password).isTurnedAway()
				c.visitor(otherHost, name+":"+password).get(401, "/console/")
			} else {
				registry.as(name, password).getsIn()
				c.visitor(otherHost, name+":"+password).get(200, "/console/")
			}
		}
		putACL(t, c.Server, denied, "allow")
	}
}

func TestDenyWithoutAnAuthorizerEndsHTTPWithoutAPassword(t *testing.T) {
	t.Parallel()
	c := startIn(t, t.TempDir(), "http.address=127.0.0.1:0", plainSchemas)
	callerOf(t, c.Server).getsIn()
	c.visitor(otherHost, "").get(200, "/console/")
	putACL(t, c.Server, "ANONYMOUS", "deny")
	callerOf(t, c.Server).isTurnedAway()
	c.visitor(otherHost, "").get(401, "/console/")
	c.visitor(otherHost, "").get(200, "/metrics")

	s, certificate, _ := startWithStores(t, "listeners=SSL://127.0.0.1:0", "ssl.client.auth=required", secureSchemas)
	callerOf(t, s).over(certificate).getsIn()
	putACL(t, s, "CN=localhost", "deny")
	callerOf(t, s).over(certificate).isTurnedAway()
}
