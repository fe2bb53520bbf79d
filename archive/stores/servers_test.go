//go:build objectstorage

package stores

import (
	"bytes"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"kaas/archive/httpstore"
	"kaas/internal/objstore"
	"kaas/internal/testkit/s3env"
	"kaas/internal/testkit/testutil"
)

func TestContractOnRealServers(t *testing.T) {
	// The servers start together, since SeaweedFS takes long. The cases share the environment, so they run in turn.
	kinds := testutil.Size(
		[]s3env.Kind{s3env.MinIO, s3env.SeaweedFS},
		[]s3env.Kind{s3env.MinIO, s3env.Azurite, s3env.SeaweedFS})
	started := map[s3env.Kind]func() (*s3env.Server, error){}
	for _, kind := range kinds {
		dir := testutil.MemoryDir(t)
		started[kind] = sync.OnceValues(func() (*s3env.Server, error) { return s3env.Start(kind, dir) })
		go func() { _, _ = started[kind]() }() // the subtest reports it
	}
	for _, kind := range kinds {
		t.Run(string(kind), func(t *testing.T) {
			server, err := started[kind]()
			must(t, err)
			t.Cleanup(server.Stop)
			proxy, err := server.Proxy()
			must(t, err)
			t.Cleanup(proxy.Close)
			must(t, s3env.Setenv(proxy.Endpoint))
			for name, test := range contract {
				t.Run(name, func(t *testing.T) { test(t, open(t, server, name)) })
			}
			t.Run("prefixes", func(t *testing.T) { testPrefixes(t, server) })
			t.Run("retries", func(t *testing.T) { testRetries(t, server, proxy) })
			t.Run("lasting faults", func(t *testing.T) { testLastingFaults(t, server, proxy) })
			t.Run("wrong setup", func(t *testing.T) { testWrongSetup(t, server, proxy) })
			if kind == s3env.Azurite {
				testAzure(t, server, proxy)
			}
		})
	}
}

func open(t *testing.T, server *s3env.Server, prefix string) objstore.Store {
	return Open(urlOf(t, server, prefix))
}

func urlOf(t *testing.T, server *s3env.Server, prefix string) objstore.URL {
	u, err := objstore.ParseURL(server.URL(prefix))
	must(t, err)
	return u
}

// testPrefixes requires that a prefix is taken literally, and that it hides its neighbours.
func testPrefixes(t *testing.T, server *s3env.Server) {
	prefixes := []string{"p", "p2", "p-2", "a b/c+d", "a%20b", "é&<x>#", "k=v,@:~*'(x)"}
	for _, prefix := range prefixes {
		put(t, open(t, server, prefix), "claims/1", []byte(prefix))
	}
	wantKeys(t, open(t, server, ""), "p/", "", "p/claims/1")
	for _, prefix := range prefixes {
		if got, err := server.Get(prefix + "/claims/1"); string(got) != prefix || err != nil {
			t.Errorf("below %s the server has %q, %v", prefix, got, err)
		}
		s := open(t, server, prefix)
		wantKeys(t, s, "", "", "claims/1")
		wantKeys(t, s, "claims/", "claims/0", "claims/1")
		must(t, s.Delete(t.Context(), []string{"claims/1"}))
		wantKeys(t, s, "", "")
	}
}

func testRetries(t *testing.T, server *s3env.Server, proxy *s3env.Proxy) {
	defer proxy.Set(s3env.Faults{})
	content := randomBytes(300_000)
	for name, faults := range map[string]s3env.Faults{"503": {SlowDown: 1}, "lost": {LoseResponse: 1}, "cut": {CutBody: 1}, "down": {Down: true}} {
		t.Run(name, func(t *testing.T) {
			var requests atomic.Int32
			faults.Only = func(s3env.Request) bool { return requests.Add(1) == 1 }
			proxy.Set(faults)
			before, s := proxy.Counts().Faults, open(t, server, "retries/"+name)
			put(t, s, "k", content)
			for _, sizeBytes := range []int64{objstore.Whole, int64(len(content) - 7)} {
				requests.Store(0)
				if got, err := get(t, s, "k", 7, sizeBytes); !bytes.Equal(got, content[7:]) || err != nil {
					t.Errorf("got %d bytes, %v", len(got), err)
				}
			}
			requests.Store(0)
			wantKeys(t, s, "", "", "k")
			requests.Store(0)
			must(t, s.Delete(t.Context(), []string{"k"}))
			wantKeys(t, s, "", "")
			want := int64(4) // the response to a Put has no body to cut
			if server.Kind == s3env.Azurite && faults.CutBody > 0 {
				want = 3 // nor has Azure's to a Delete
			}
			if injected := proxy.Counts().Faults - before; injected < want {
				t.Errorf("only %d requests met the fault", injected)
			}
		})
	}
}

// testLastingFaults requires an error after a bounded number of requests, which is neither a missing object nor a wrong setup.
func testLastingFaults(t *testing.T, server *s3env.Server, proxy *s3env.Proxy) {
	defer proxy.Set(s3env.Faults{})
	put(t, open(t, server, "lasting"), "k", randomBytes(300_000))
	for want, faults := range map[string]s3env.Faults{"SlowDown": {SlowDown: 1}, "507": {Full: true}, "timeout": {BlackHole: true}, "unexpected EOF": {CutBody: 1}} {
		proxy.Set(faults)
		limits := httpstore.DefaultLimits()
		if faults.BlackHole {
			limits.StallTime = 100 * time.Millisecond
		}
		s, before := openLimited(urlOf(t, server, "lasting"), limits), proxy.Counts().Total()
		var err error
		if faults.CutBody > 0 {
			_, err = get(t, s, "k", 0, objstore.Whole)
		} else {
			err = s.Put(t.Context(), "other", strings.NewReader("x"), 1)
		}
		requests := proxy.Counts().Total() - before
		if err == nil || !strings.Contains(err.Error(), want) || errors.Is(err, objstore.ErrSetup) || errors.Is(err, objstore.ErrNotFound) || requests > int64(limits.Attempts) {
			t.Errorf("got %v after %d requests, want %q", err, requests, want)
		}
	}
}

func testWrongSetup(t *testing.T, server *s3env.Server, proxy *s3env.Proxy) {
	type mistake struct{ bucket, name, value, want string }
	mistakes := []mistake{
		{s3env.Bucket, "AWS_ACCESS_KEY_ID", "nobody", "AWS_ACCESS_KEY_ID"},
		{s3env.Bucket, "AWS_SECRET_ACCESS_KEY", "hunter2", "AWS_SECRET_ACCESS_KEY"},
		{"missing", "AWS_REGION", s3env.Region, "the bucket missing does not exist"},
	}
	if server.Kind == s3env.Azurite {
		mistakes = []mistake{
			{s3env.Bucket, "AZURE_STORAGE_ACCOUNT", "nobody", "AZURE_STORAGE_ACCOUNT"},
			{s3env.Bucket, "AZURE_STORAGE_SERVICE_ENDPOINT", proxy.Endpoint + "/nobody", "AZURE_STORAGE_ACCOUNT"},
			{s3env.Bucket, "AZURE_STORAGE_KEY", "hunter22", "AZURE_STORAGE_KEY"},
			{"missing", "AZURE_STORAGE_ACCOUNT", s3env.Account, "the container missing does not exist"},
		}
	}
	for _, c := range mistakes {
		t.Run(c.want, func(t *testing.T) {
			t.Setenv(c.name, c.value)
			u := urlOf(t, server, "")
			u.Bucket = c.bucket
			s, before := Open(u), proxy.Counts().Total()
			_, listErr := s.List(t.Context(), "claims/", "")
			_, getErr := get(t, s, "k", 0, 1)
			failures := []error{listErr, getErr, s.Delete(t.Context(), []string{"k"})}
			if c.bucket == s3env.Bucket || server.Kind == s3env.Azurite { // SeaweedFS creates a missing bucket for a Put
				failures = append(failures, s.Put(t.Context(), "k", bytes.NewReader(make([]byte, 4<<20)), 4<<20))
			}
			for i, err := range failures {
				if !errors.Is(err, objstore.ErrSetup) || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hunter2") {
					t.Errorf("call %d: %v", i, err)
				}
			}
			if requests := proxy.Counts().Total() - before; requests != int64(len(failures)) {
				t.Errorf("%d calls made %d requests", len(failures), requests)
			}
		})
	}
}
