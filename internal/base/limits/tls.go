package limits

import "time"

const (
	// TLSFileBytes is the largest key store or trust store.
	//
	// A wrong path must not fill the memory. A bundle of all public certificate authorities has about 250 KiB.
	TLSFileBytes = 8 << 20

	// TLSFilePoll is how often the stores are read again. Polling also sees replaced symbolic
	// links and network file systems, which inotify misses.
	TLSFilePoll = time.Second

	// TLSKeyIterations is the most rounds of key derivation for one store, so that opening it takes
	// seconds at most.
	TLSKeyIterations = 10_000_000

	// TLSStoreElements and TLSStoreDepth bound the memory and the stack for one structure in a
	// store. A certificate in a PKCS12 file has about 15 elements.
	TLSStoreElements = 200_000
	TLSStoreDepth    = 32

	// TLSStoreEntries bounds the keys and certificates of a store. Each takes over a kilobyte of
	// memory, however short it is in the file.
	TLSStoreEntries = 25_000

	// TLSChainSignatures bounds the signatures that are checked for a peer whose chain crypto/x509
	// has refused. Java follows chains of up to 10 certificates.
	TLSChainSignatures = 20
)
