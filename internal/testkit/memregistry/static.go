package memregistry

import (
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"strings"
)

// StaticHandler shares no code with the registry. It follows the documented API of Confluent's, and
// only reads.

// StaticSchema has the id of its position in the registry, from 1, and is version 1 of its subject.
type StaticSchema struct {
	Subject string `json:"subject"`
	// Type is PROTOBUF, JSON, or empty for Avro.
	Type       string            `json:"schemaType,omitempty"`
	Text       string            `json:"schema"`
	References []StaticReference `json:"references,omitempty"`
	ID         int               `json:"id"`
}

// StaticReference names another schema.
type StaticReference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int    `json:"version"`
}

// StaticHandler serves the schemas. login is name:password, or empty for none.
func StaticHandler(login string, schemas ...StaticSchema) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		at := -1
		if id, ok := strings.CutPrefix(r.URL.Path, "/schemas/ids/"); ok {
			n, _ := strconv.Atoi(id) // anything else is not found
			at = n - 1
		} else {
			at = slices.IndexFunc(schemas, func(s StaticSchema) bool {
				return slices.Contains([]string{"1", "latest", "-1"}, strings.TrimPrefix(r.URL.Path, "/subjects/"+s.Subject+"/versions/"))
			})
		}
		var body any
		switch name, password, _ := r.BasicAuth(); {
		case login != "" && name+":"+password != login:
			w.WriteHeader(http.StatusUnauthorized)
			body = map[string]any{"error_code": 401, "message": "Unauthorized"}
		case at < 0 || at >= len(schemas):
			w.WriteHeader(http.StatusNotFound)
			body = map[string]any{"error_code": 40403, "message": "Schema not found"}
		default:
			found := schemas[at]
			found.ID, body = at+1, &found
		}
		_ = json.NewEncoder(w).Encode(body) // the client has gone
	})
}
