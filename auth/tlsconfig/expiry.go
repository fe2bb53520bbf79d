package tlsconfig

import (
	"slices"

	"kaas/auth/expiry"
)

// describeStores prepares what Certificates returns, after both stores are loaded.
func (c *loaded) describeStores() {
	for _, pair := range c.config.Certificates {
		for _, der := range pair.Certificate {
			link := outline(der)
			if !link.NotAfter.IsZero() {
				c.chains = append(c.chains, expiry.Describe(expiry.KeyStore, link))
			}
			for _, authority := range c.trust.certificates {
				if issued(authority, link) {
					c.trust.authorities.Use(authority)
				}
			}
		}
	}
}

// Certificates returns those that the listener uses now.
func (l *Listener) Certificates() []expiry.Certificate {
	c := l.current.Load()
	return slices.Concat(c.chains, c.trust.authorities.Certificates())
}

// Certificates returns those that the client uses. A nil Client has none.
func (c *Client) Certificates() []expiry.Certificate {
	if c == nil {
		return nil
	}
	return slices.Concat(c.chains, c.trust.authorities.Certificates())
}
