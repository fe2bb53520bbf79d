package azurestore

import (
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"io"
	"net/http"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"kaas/internal/objstore"
	"kaas/internal/testkit/testutil"
)

func TestLargeObjectIsStreamedInOneRequest(t *testing.T) {
	const sizeBytes = 32 << 20
	content := make([]byte, sizeBytes)
	var puts atomic.Int32
	s := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(content))
			return
		}
		puts.Add(1)
		sum := md5.New()
		n, err := io.Copy(sum, r.Body)
		if err != nil || n != sizeBytes || r.Header.Get("Content-MD5") != base64.StdEncoding.EncodeToString(sum.Sum(nil)) {
			t.Errorf("%d bytes and %v, with the headers %v", n, err, r.Header)
		}
		w.WriteHeader(http.StatusCreated)
	})
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	testutil.Must(t, s.Put(t.Context(), "k", bytes.NewReader(content), sizeBytes))
	body, err := s.Get(t.Context(), "k", 0, objstore.Whole)
	testutil.Must(t, err)
	defer body.Close()
	_, err = io.CopyBuffer(struct{ io.Writer }{io.Discard}, body, make([]byte, 64<<10))
	testutil.Must(t, err)
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; puts.Load() != 1 || allocated > sizeBytes/4 {
		t.Errorf("%d puts, and %d bytes allocated", puts.Load(), allocated)
	}
}

func TestDeleteStopsAtAFailure(t *testing.T) {
	var requests atomic.Int32
	s := serve(t, func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		refuse(403, "AuthorizationPermissionMismatch")(w, r)
	})
	err := s.Delete(t.Context(), slices.Repeat([]string{"k"}, 1000))
	if !errors.Is(err, objstore.ErrDenied) || requests.Load() > concurrentDeletes {
		t.Errorf("got %v after %d requests", err, requests.Load())
	}
}
