//go:build objectstorage

package stores

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"kaas/internal/objstore"
	"kaas/internal/testkit/s3env"
)

// testAzure has the cases that S3 lacks.
func testAzure(t *testing.T, server *s3env.Server, proxy *s3env.Proxy) {
	t.Run("credentials", func(t *testing.T) { testAzureCredentials(t, server) })
	t.Run("limited SAS", func(t *testing.T) { testLimitedSAS(t, server) })
	t.Run("listing cost", func(t *testing.T) { testListingCost(t, server, proxy) })
	t.Run("archive tier", func(t *testing.T) { testArchiveTier(t, server) })
	t.Run("concurrent puts", func(t *testing.T) { testConcurrentPuts(t, server) })
}

func testAzureCredentials(t *testing.T, server *s3env.Server) {
	sas := s3env.SAS("rwdl", time.Now().Add(time.Hour)).Encode()
	endpoint := "BlobEndpoint=" + server.Endpoint + "/" + s3env.Account
	for _, c := range []struct{ name, value string }{
		{"AZURE_STORAGE_KEY", s3env.AccountKey() + "\n"},
		{"AZURE_STORAGE_SAS_TOKEN", sas},
		{"AZURE_STORAGE_SAS_TOKEN", "?" + sas},
		{"AZURE_STORAGE_CONNECTION_STRING", endpoint + ";SharedAccessSignature=" + sas},
		{"AZURE_STORAGE_CONNECTION_STRING", endpoint + ";AccountName=" + s3env.Account + ";AccountKey=" + s3env.AccountKey()},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Setenv("AZURE_STORAGE_KEY", "")
			t.Setenv(c.name, c.value)
			testOddKeys(t, open(t, server, "credentials"))
		})
	}
}

func testLimitedSAS(t *testing.T, server *s3env.Server) {
	t.Setenv("AZURE_STORAGE_KEY", "")
	for want, sas := range map[string]string{
		"permissions rwdl":        s3env.SAS("rl", time.Now().Add(time.Hour)).Encode(),
		"AZURE_STORAGE_SAS_TOKEN": s3env.SAS("rwdl", time.Now().Add(-time.Hour)).Encode(),
	} {
		t.Setenv("AZURE_STORAGE_SAS_TOKEN", sas)
		err := open(t, server, "limited").Put(t.Context(), "k", strings.NewReader("x"), 1)
		if !errors.Is(err, objstore.ErrDenied) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// testListingCost requires the same traffic after a key, however many blobs lie before it.
func testListingCost(t *testing.T, server *s3env.Server, proxy *s3env.Proxy) {
	s := open(t, server, "cost of a&b")
	put(t, s, "m/2/1", nil)
	put(t, s, "m/3/1", nil)
	cost := func() string {
		before := proxy.Counts()
		wantKeys(t, s, "m/", "m/2/1", "m/3/1")
		after := proxy.Counts()
		return fmt.Sprintf("%d requests and %d bytes", after.Total()-before.Total(), after.DownBytes-before.DownBytes)
	}
	small := cost()
	for i := range 50 {
		put(t, s, fmt.Sprint("m/1/", i), nil)
	}
	if large := cost(); large != small {
		t.Errorf("the listing took %s, and now takes %s", small, large)
	}
}

// testArchiveTier requires that an archived blob is not taken for a lost one.
func testArchiveTier(t *testing.T, server *s3env.Server) {
	s := open(t, server, "tier")
	put(t, s, "k", []byte("x"))
	must(t, server.SetTier("tier/k", "Archive"))
	wantKeys(t, s, "", "", "k")
	if _, err := get(t, s, "k", 0, 1); !errors.Is(err, objstore.ErrSetup) || !strings.Contains(err.Error(), "rehydrate") {
		t.Errorf("an archived blob: %v", err)
	}
	must(t, server.SetTier("tier/k", "Cool"))
	if got, err := get(t, s, "k", 0, 1); string(got) != "x" || err != nil {
		t.Errorf("a rehydrated blob: %q, %v", got, err)
	}
}

// testConcurrentPuts is what happens when an attempt that was given up arrives beside its retry.
func testConcurrentPuts(t *testing.T, server *s3env.Server) {
	s, content := open(t, server, "concurrent"), string(randomBytes(5<<20))
	var running sync.WaitGroup
	for range 3 {
		running.Go(func() {
			if err := s.Put(t.Context(), "k", strings.NewReader(content), int64(len(content))); err != nil {
				t.Error(err)
			}
		})
	}
	running.Wait()
	if got, err := get(t, s, "k", 0, objstore.Whole); string(got) != content || err != nil {
		t.Errorf("got %d bytes, %v", len(got), err)
	}
}
