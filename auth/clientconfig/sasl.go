package clientconfig

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"kaas/meta/config"
	"kaas/meta/jaas"
)

func (c *Config) mechanism() (_ sasl.Mechanism, err error) {
	p := c.properties
	name := strings.ToUpper(p["sasl.mechanism"])
	if !slices.Contains([]string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER", iamMechanism}, name) {
		return nil, errors.New("sasl.mechanism must be PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or AWS_MSK_IAM")
	}
	if class := p["sasl.client.callback.handler.class"]; class != "" && (name != iamMechanism || class != iamHandlerClass) {
		return nil, errors.New("sasl.client.callback.handler.class names a Java class that kaas cannot run; " +
			"for Amazon MSK use sasl.mechanism=AWS_MSK_IAM and remove the key")
	}
	for _, key := range []string{"sasl.login.callback.handler.class", "sasl.oauthbearer.jwt.retriever.class"} {
		if class := p[key]; class != "" && !listed(tokenClasses, class) {
			return nil, fmt.Errorf("%s names a Java class that kaas cannot run; tokens can come from a file, or from an issuer with a client id and secret", key)
		}
	}
	line := p["sasl.jaas.config"]
	if line == "" && p["sasl.username"] == "" && p["sasl.oauthbearer.token.endpoint.url"] == "" {
		if line, err = config.ClientJAAS(); err != nil {
			return nil, err
		}
	}
	entry, err := jaas.Parse(line)
	if err != nil {
		return nil, fmt.Errorf(`sasl.jaas.config must have the form: LoginModule required name="value" …; (%w)`, err)
	}
	options := entry.Options
	if name == iamMechanism {
		return c.iamMechanism(options)
	}
	if name == "OAUTHBEARER" {
		return c.oauthMechanism(options)
	}
	user, password := cmp.Or(options["username"], p["sasl.username"]), cmp.Or(options["password"], p["sasl.password"])
	switch {
	case user == "" || password == "":
		return nil, fmt.Errorf(`%s needs username="…" and password="…" in sasl.jaas.config, or sasl.username and sasl.password`, name)
	case user != cmp.Or(p["sasl.username"], user) || password != cmp.Or(p["sasl.password"], password):
		return nil, errors.New("sasl.username or sasl.password differs from sasl.jaas.config; remove one of the logins")
	}
	login := scram.Auth{User: user, Pass: password, IsToken: strings.EqualFold(options["tokenauth"], "true")}
	if !login.IsToken {
		c.login = passwordLogin(user, password, name == "PLAIN")
	}
	switch name {
	case "SCRAM-SHA-256":
		return login.AsSha256Mechanism(), nil
	case "SCRAM-SHA-512":
		return login.AsSha512Mechanism(), nil
	}
	return plain.Auth{User: user, Pass: password}.AsMechanism(), nil
}
