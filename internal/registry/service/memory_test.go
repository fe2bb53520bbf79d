package service_test

import (
	"testing"

	"kaas/internal/base/budget"
	"kaas/internal/base/limits"
	"kaas/internal/registry/service"
	"kaas/internal/testkit/memregistry"
	"kaas/internal/testkit/testutil"
)

func TestRequestsTakeNoMemoryFromState(t *testing.T) {
	b := budget.New(256 << 20)
	b.AddSchemas()
	s := memregistry.New(service.Options{Memory: b.Schemas}).Service
	producers, groups := b.Producers.LimitBytes(), b.Groups.LimitBytes()
	release, err := s.AdmitRequest(t.Context(), limits.RegistryRequestBytes)
	testutil.Must(t, err)
	defer release()
	if b.Schemas.UsedBytes() < limits.RegistryRequestBytes {
		t.Errorf("the request is not counted: %+v", b.Schemas.Usage())
	}
	expect(t, int(producers), int(b.Producers.LimitBytes()))
	expect(t, int(groups), int(b.Groups.LimitBytes()))
}
