package s3store

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kaas/internal/objstore"
	"kaas/internal/testkit/testutil"
)

func TestOutputOfACredentialProcessIsNotShown(t *testing.T) {
	s, config := serve(t, http.NotFound), filepath.Join(t.TempDir(), "config")
	testutil.Must(t, os.WriteFile(config, []byte("[default]\ncredential_process = echo SecretAccessKey=hunter2\n"), 0o600))
	t.Setenv("AWS_CONFIG_FILE", config)
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	_, err := s.List(t.Context(), "claims/", "")
	if !errors.Is(err, objstore.ErrSetup) || !strings.Contains(err.Error(), "process output") || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("got %v", err)
	}
}
