package driver

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"time"
)

const tlsServerName = "bench.test"

// WriteKeyStore writes a new P-256 key and its self-signed certificate to one PEM file, which kaas
// and Apache Kafka both read. It returns the configuration of a client that trusts it.
func WriteKeyStore(path string) (*tls.Config, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: tlsServerName}, DNSNames: []string{tlsServerName},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0),
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	text := append(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})...)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(text)
	return &tls.Config{RootCAs: roots, ServerName: tlsServerName, MinVersion: tls.VersionTLS13}, os.WriteFile(path, text, 0o600)
}

// TLSListener is where a side serves TLS.
type TLSListener struct {
	Address string
	Client  *tls.Config
}

func (l *TLSListener) dial() (net.Conn, error) {
	return tls.DialWithDialer(&net.Dialer{Timeout: Patience}, "tcp", l.Address, l.Client)
}
