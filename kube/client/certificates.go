package client

import (
	"time"

	"kaas/auth/expiry"
)

// certificatePoll spaces the reads of the files, which client-go follows by itself.
const certificatePoll = time.Minute

// Certificates returns a function for one expiry.Monitor. It lists the client's certificate, if it
// logs in with one, and the authorities of the API server.
func (c *Client) Certificates() func() []expiry.Certificate {
	var held []expiry.Certificate
	var read time.Time
	return func() []expiry.Certificate {
		if time.Since(read) < certificatePoll {
			return held
		}
		read = time.Now()
		held = expiry.NewAuthorities(expiry.ReadPEM(c.Config.CAData, c.Config.CAFile)).Certificates()
		for _, link := range expiry.ReadPEM(c.Config.CertData, c.Config.CertFile) {
			held = append(held, expiry.Describe(expiry.KeyStore, link))
		}
		return held
	}
}
