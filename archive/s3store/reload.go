package s3store

import (
	"cmp"
	"os"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
)

// sharedFiles is the state of the credentials file and the configuration file. The SDK reads them
// once, but agents such as Vault's rewrite them before their keys expire.
type sharedFiles [2]os.FileInfo

func statSharedFiles() (files sharedFiles) {
	for i, path := range []string{
		cmp.Or(os.Getenv("AWS_SHARED_CREDENTIALS_FILE"), config.DefaultSharedCredentialsFilename()),
		cmp.Or(os.Getenv("AWS_CONFIG_FILE"), config.DefaultSharedConfigFilename()),
	} {
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && info.Size() > 0 {
			files[i] = info
		}
	}
	return files
}

// rewrittenSince ignores a file that is missing or empty, as it is for a moment while it is replaced.
func (f sharedFiles) rewrittenSince(before sharedFiles) bool {
	for i, now := range f {
		was := before[i]
		if now != nil && (was == nil || !os.SameFile(was, now) || was.Size() != now.Size() || !was.ModTime().Equal(now.ModTime())) {
			return true
		}
	}
	return false
}

// expireCredentials makes the next request ask a role or a credential_process again.
func (s *store) expireCredentials() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if cache, ok := s.credentials.(*aws.CredentialsCache); ok {
		cache.Invalidate()
	}
}
