// Package rest serves Confluent's REST API for a schema registry.
package rest

import (
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"kaas/internal/contain"
	"kaas/internal/transfer"
	"kaas/registry"
	"kaas/registry/state"
)

// Options configure the handler.
type Options struct {
	Service *registry.Service
	Logger  *slog.Logger
	// Identify finds out who makes a request. If it returns false, it has answered, with
	// WriteError. It also refuses the pages of other sites. With nil, everybody is trusted.
	Identify func(w http.ResponseWriter, r *http.Request) (registry.Caller, bool)
	// ClusterID and Version are for /v1/metadata.
	ClusterID string
	Version   string
}

// route is a method and a path, in which "*" stands for any segment.
type route struct {
	method string
	path   []string
	serve  func(*call) error
}

// routes begins with the most frequent. http.ServeMux is not used: it takes a lock for each request,
// and redirects paths with "//" or "..", which can be in a subject.
func routes() (all []route) {
	add := func(methods, path string, serve func(*call) error) {
		for method := range strings.FieldsSeq(methods) {
			all = append(all, route{method, strings.Fields(strings.ReplaceAll(path, "/", " ")), serve})
		}
	}
	add("GET", "/schemas/ids/*", (*call).getByID)
	add("GET", "/schemas/guids/*", (*call).getByGUID)
	add("GET", "/schemas/ids/*/schema", (*call).getTextByID)
	add("GET", "/schemas/ids/*/subjects", (*call).listSubjectsOfID)
	add("GET", "/schemas/ids/*/versions", (*call).listVersionsOfID)
	add("GET", "/schemas/guids/*/ids", (*call).listIDsOfGUID)
	add("GET", "/schemas/types", (*call).listTypes)
	add("GET", "/schemas", (*call).listSchemas)

	add("GET", "/subjects", (*call).listSubjects)
	add("POST", "/subjects/*", (*call).lookUp)
	add("DELETE", "/subjects/*", (*call).deleteSubject)
	add("GET", "/subjects/*/metadata", (*call).getByMetadata)
	add("GET", "/subjects/*/versions", (*call).listVersions)
	add("POST", "/subjects/*/versions", (*call).register)
	add("GET", "/subjects/*/versions/*", (*call).getVersion)
	add("DELETE", "/subjects/*/versions/*", (*call).deleteVersion)
	add("GET", "/subjects/*/versions/*/schema", (*call).getVersionText)
	add("GET", "/subjects/*/versions/*/referencedby", (*call).listReferrers)
	add("POST", "/compatibility/subjects/*/versions", (*call).checkCompatibility)
	add("POST", "/compatibility/subjects/*/versions/*", (*call).checkCompatibility)

	for _, subject := range []string{"", "/*"} {
		add("GET", "/config"+subject, (*call).getConfig)
		add("PUT", "/config"+subject, (*call).setConfig)
		add("DELETE", "/config"+subject, (*call).deleteConfig)
		add("GET", "/mode"+subject, (*call).getMode)
		add("PUT", "/mode"+subject, (*call).setMode)
		add("DELETE", "/mode"+subject, (*call).deleteMode)
	}

	add("GET POST", "/", (*call).getRoot)
	add("GET", "/contexts", (*call).listContexts)
	add("DELETE", "/contexts/*", (*call).deleteContext)
	add("GET", "/v1/metadata/id", (*call).getClusterID)
	add("GET", "/v1/metadata/version", (*call).getRelease)
	add("GET", "/v1/kaas/losses", (*call).listLosses)
	add("POST", "/v1/kaas/losses/accept", (*call).acceptLosses)
	return all
}

type handler struct {
	Options
	routes []route
}

// New returns the handler of all routes.
func New(o Options) http.Handler { return &handler{Options: o, routes: routes()} }

// call is one request.
type call struct {
	*handler
	w      http.ResponseWriter
	r      *http.Request
	caller registry.Caller
	query  url.Values
	// inContext is true if the path begins with /contexts/C.
	inContext bool
	context   string
	// variables are the segments of the path that stand for a "*".
	variables [2]string
	// body is the memory of the request's body, or nil.
	body     *transfer.Hold
	response registry.Response
}

func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c := &call{handler: h, w: w, r: r, caller: registry.Caller{Trusted: true}, response: h.Service.NewResponse()}
	defer c.finish()
	if h.Identify != nil {
		var known bool
		if c.caller, known = h.Identify(w, r); !known {
			return
		}
	}
	serve, err := c.route()
	if err == nil {
		err = serve(c)
	}
	if err != nil {
		c.fail(err)
	}
}

func (c *call) finish() {
	defer c.response.Close()
	c.body.Release()
	if cause := recover(); cause != nil {
		c.fail(contain.Request.Recovered(c.Logger, cause, "method", c.r.Method, "path", c.r.URL.EscapedPath()))
	}
}

// maxSegments is the longest route after the prefix of a context.
const maxSegments = 7

func (c *call) route() (func(*call) error, error) {
	segments, ok := splitPath(c.r.URL, make([]string, 0, maxSegments))
	if !ok {
		return nil, c.noRoute()
	}
	if len(segments) > 2 && segments[0] == "contexts" {
		c.inContext = true
		c.context, segments = state.ParseContext(segments[1]), segments[2:]
	}
	method := c.r.Method
	if method == http.MethodHead {
		method = http.MethodGet
	}
	var allowed []string
	for i := range c.routes {
		route := &c.routes[i]
		if !route.matches(segments) {
			continue
		}
		if route.method != method {
			allowed = append(allowed, route.method)
			continue
		}
		c.bind(route, segments)
		return route.serve, nil
	}
	if allowed == nil {
		return nil, c.noRoute()
	}
	methods := strings.Join(allowed, ", ")
	c.w.Header().Set("Allow", methods)
	if method == http.MethodOptions {
		return func(c *call) error { return c.sendNothing() }, nil
	}
	return nil, failure(http.StatusMethodNotAllowed, "HTTP 405 Method Not Allowed. This path takes %s.", methods)
}

func (c *call) noRoute() error {
	return failure(http.StatusNotFound, "HTTP 404 Not Found. The schema registry has no such path.")
}

// splitPath unescapes each segment by itself, since a subject can have slashes. It drops leading
// and trailing slashes, which come from a base URL that ends with one. An empty segment between
// others is kept, and matches no route.
func splitPath(u *url.URL, segments []string) (_ []string, ok bool) {
	// Without RawPath, no slash was escaped.
	path, escaped := u.Path, u.RawPath != ""
	if escaped {
		path = u.RawPath
	}
	if path = strings.TrimSuffix(strings.TrimLeft(path, "/"), "/"); path == "" {
		return segments, true
	}
	for segment := range strings.SplitSeq(path, "/") {
		var err error
		if escaped {
			segment, err = url.PathUnescape(segment)
		}
		if err != nil || len(segments) == maxSegments {
			return nil, false
		}
		segments = append(segments, segment)
	}
	return segments, true
}

func (r *route) matches(segments []string) bool {
	return slices.EqualFunc(r.path, segments, func(pattern, segment string) bool {
		return pattern == segment || pattern == "*" && segment != ""
	})
}

func (c *call) bind(r *route, segments []string) {
	variables := c.variables[:0]
	for i, pattern := range r.path {
		if pattern == "*" {
			variables = append(variables, segments[i])
		}
	}
	if c.r.URL.RawQuery != "" {
		c.query = c.r.URL.Query()
	}
}
