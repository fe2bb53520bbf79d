package limits

const (
	// TLSFileBytes is the largest key store or trust store.
	//
	// A wrong path must not fill the memory. A bundle of all public certificate authorities has about 250 KiB.
	TLSFileBytes = 8 << 20

	// CertificatesPerStore is the most certificates of one key store or trust store whose expiry has
	// metrics and log lines. Those that expire first are chosen.
	//
	// It bounds the series. A larger trust store is taken for a bundle of public authorities, of which
	// only those in use count.
	CertificatesPerStore = 20

	// TLSKeyIterations is the most rounds of key derivation for one store, so that opening it takes
	// seconds at most.
	TLSKeyIterations = 10_000_000
)
