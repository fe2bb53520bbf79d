package server

import (
	"fmt"
	"net/http"

	"kaas/obs"
)

// countSchemaRequests counts the responses of next by the first digit of their status.
func countSchemaRequests(registry *obs.Registry, next http.Handler) http.Handler {
	const lowest, highest = 2, 5
	var counters [highest + 1]*obs.Counter
	for class := lowest; class <= highest; class++ {
		counters[class] = registry.Counter(fmt.Sprintf(`kaas_schema_registry_requests_total{status="%dxx"}`, class))
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		recorder := &statusRecorder{ResponseWriter: w, status: http.StatusOK}
		next.ServeHTTP(recorder, r)
		counters[min(max(recorder.status/100, lowest), highest)].Inc()
	})
}

type statusRecorder struct {
	http.ResponseWriter
	status int
}

func (r *statusRecorder) WriteHeader(status int) {
	r.status = status
	r.ResponseWriter.WriteHeader(status)
}

// Unwrap lets http.ResponseController reach the connection.
func (r *statusRecorder) Unwrap() http.ResponseWriter { return r.ResponseWriter }

// addSchemaMetrics reads this broker's image. It asks no other broker.
func (s *Server) addSchemaMetrics(add obs.Add) {
	counts := s.schemaLog.Image().Counts()
	add("kaas_schema_registry_subjects", float64(counts.Subjects))
	add("kaas_schema_registry_versions", float64(counts.Versions))
	add("kaas_schema_registry_skipped_records", float64(counts.Skipped))
	writable := 0.0
	if s.schemaLog.Leads() && counts.Unaccepted == 0 {
		writable = 1
	}
	add("kaas_schema_registry_writable", writable)
}
