package kubeenv

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
)

const auditFile = "audit.log"

// auditPolicy logs a request when it arrives, so the log has it before the client has a response.
const auditPolicy = `apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [ResponseStarted, ResponseComplete, Panic]
rules: [{level: Metadata, userGroups: ["system:serviceaccounts"]}]
`

// Request is a request that the API server received from a service account.
type Request struct {
	Verb        string // get, list, watch, create, update, patch or delete
	Resource    string // in the plural; empty for a path such as /version
	Subresource string
	Name        string
	URI         string
}

// Requests returns all requests of one [Account.User] so far, oldest first. It needs [Options.Audit].
func (e *Env) Requests(user string) ([]Request, error) {
	if !e.options.Audit {
		return nil, errors.New("requests are recorded only with Options.Audit")
	}
	log, err := os.ReadFile(e.path(auditFile))
	if err != nil {
		return nil, err
	}
	var requests []Request
	for line := range bytes.Lines(log) {
		if !bytes.HasSuffix(line, []byte("\n")) || !bytes.Contains(line, []byte(`"username":"`+user+`"`)) {
			continue // still being written, or another user's
		}
		var event struct {
			Verb, RequestURI string
			ObjectRef        struct{ Resource, Subresource, Name string }
		}
		if err := json.Unmarshal(line, &event); err != nil {
			return nil, fmt.Errorf("audit log: %w", err)
		}
		object := event.ObjectRef
		requests = append(requests, Request{Verb: event.Verb, Resource: object.Resource, Subresource: object.Subresource, Name: object.Name, URI: event.RequestURI})
	}
	return requests, nil
}
