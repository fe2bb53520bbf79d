package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sr"

	"kaas/internal/limits"
	"kaas/registry/serde"
)

// This file finds the schema registry: the one of schema.registry.url, or else the brokers' own.

const (
	registryListenersKey  = "schema.registry.listeners"
	registryAdvertisedKey = "schema.registry.advertised.url"
	// registryBrokers is the number of brokers whose registries a command tries in turn.
	registryBrokers = 3
)

var errNoRegistry = errors.New("no registry is known; set schema.registry.url, or use a broker " +
	"with --schema-registry as a user who has DescribeConfigs on the cluster")

var errMayNotAsk = errors.New("asking the broker for its own needs DescribeConfigs on the cluster")

func (s *Session) registryConnection() serde.Connection {
	return serde.Connection{Properties: s.config.RegistryProperties(), KafkaLogin: s.config.HTTPLogin()}
}

// configuredRegistry returns nil without schema.registry.url.
func (s *Session) configuredRegistry() (*serde.Registry, error) {
	if s.foreignRegistry != nil {
		return nil, s.foreignRegistry
	}
	client, warnings, err := s.registryConnection().Client()
	s.warn(warnings)
	return serde.New(client), err
}

// namesRegistry is also true for an empty schema.registry.url, which turns the search off.
func (s *Session) namesRegistry() bool {
	_, given := s.config.RegistryProperties()[registryURLKey]
	return given
}

// registrySearch may be read once wait has returned nil.
type registrySearch struct {
	began time.Time
	done  chan struct{}
	// registry is nil if none is configured and the brokers name none. whyNone may then have their answer.
	registry *serde.Registry
	whyNone  error
	// err is a mistake in the settings.
	err error
}

// searchRegistry asks the brokers in the background if no registry is configured.
func (s *Session) searchRegistry(ctx context.Context) *registrySearch {
	search := &registrySearch{began: time.Now(), done: make(chan struct{})}
	search.registry, search.err = s.configuredRegistry()
	if search.err != nil || s.namesRegistry() {
		close(search.done)
		return search
	}
	go func() {
		defer close(search.done)
		found, err := s.findBuiltIn(ctx)
		if search.whyNone = err; err == nil { // most brokers have no registry
			client, err := s.builtInClient(s.registryConnection(), found)
			search.registry, search.err = serde.New(client), err
		}
	}()
	return search
}

func (r *registrySearch) wait(ctx context.Context) error {
	select {
	case <-r.done:
		return r.err
	case <-ctx.Done():
		return fmt.Errorf("the brokers have not said whether they have a schema registry: %w", ctx.Err())
	}
}

// neededRegistry is for a record that seems to have a schema. It returns nil if there is no registry.
func (s *Session) neededRegistry(ctx context.Context, search *registrySearch) (*serde.Registry, error) {
	if err := search.wait(ctx); err != nil {
		return nil, err
	}
	if errors.Is(search.whyNone, errMayNotAsk) {
		s.notice("no schema registry is known: %v; set schema.registry.url", search.whyNone)
	}
	return search.registry, nil
}

// builtInAddresses are where the brokers serve their registry.
type builtInAddresses struct {
	clusterID   string
	urls        []*url.URL
	brokerHosts []string
}

// findBuiltIn returns at least one URL, or an error that says why there is none.
func (s *Session) findBuiltIn(ctx context.Context) (builtInAddresses, error) {
	ctx, cancel := context.WithTimeout(ctx, min(s.Timeout, limits.ClientRegistrySearchTimeout))
	defer cancel()
	metadata, err := s.admin.BrokerMetadata(ctx)
	if err != nil {
		return builtInAddresses{}, err
	}
	found := builtInAddresses{clusterID: metadata.Cluster}
	for _, broker := range metadata.Brokers {
		found.brokerHosts = append(found.brokerHosts, broker.Host)
	}
	asked := metadata.Brokers[:min(len(metadata.Brokers), registryBrokers)]
	settings, failure := s.registrySettings(ctx, asked)
	for _, broker := range asked {
		u, err := registryURL(settings[broker.NodeID], broker.Host)
		failure = cmp.Or(failure, err)
		if err == nil && !slices.ContainsFunc(found.urls, func(other *url.URL) bool { return *other == *u }) {
			found.urls = append(found.urls, u)
		}
	}
	if len(found.urls) == 0 {
		return found, cmp.Or(failure, errors.New("the cluster names no broker"))
	}
	return found, nil
}

// registrySettings returns what the brokers have answered, and the first failure.
func (s *Session) registrySettings(ctx context.Context, brokers kadm.BrokerDetails) (map[int32]map[string]string, error) {
	request := kmsg.NewPtrDescribeConfigsRequest()
	nodes := map[string]int32{}
	for _, broker := range brokers {
		name := strconv.Itoa(int(broker.NodeID))
		nodes[name] = broker.NodeID
		request.Resources = append(request.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: BrokerConfigs, ResourceName: name,
			ConfigNames: []string{registryListenersKey, registryAdvertisedKey},
		})
	}
	settings := map[int32]map[string]string{}
	var failure error
	for _, shard := range s.client.RequestSharded(ctx, request) {
		response, ok := shard.Resp.(*kmsg.DescribeConfigsResponse)
		if shard.Err != nil || !ok {
			failure = cmp.Or(failure, shard.Err)
			continue
		}
		for _, resource := range response.Resources {
			failure = cmp.Or(failure, kerr.ErrorForCode(resource.ErrorCode))
			values := map[string]string{}
			for _, c := range resource.Configs {
				values[c.Name] = *cmp.Or(c.Value, new(""))
			}
			settings[nodes[resource.ResourceName]] = values
		}
	}
	if errors.Is(failure, kerr.ClusterAuthorizationFailed) {
		failure = errMayNotAsk
	}
	return settings, failure
}

// registryURL chooses among the listeners of a broker that clients reach at host. It prefers HTTPS.
func registryURL(settings map[string]string, host string) (*url.URL, error) {
	listeners := strings.Fields(strings.ReplaceAll(settings[registryListenersKey], ",", " "))
	if len(listeners) == 0 {
		return nil, errors.New("the broker serves none; start it with --schema-registry")
	}
	if advertised := settings[registryAdvertisedKey]; advertised != "" {
		return parseRegistryURL(advertised)
	}
	var best *url.URL
	for _, listener := range listeners {
		u, err := parseRegistryURL(listener)
		if err != nil {
			return nil, err
		}
		bound := u.Hostname()
		switch {
		case isLoopback(bound) && !isLoopback(host):
			continue // the address would lead to this machine
		case bound == "", net.ParseIP(bound).IsUnspecified(), u.Scheme == "https":
			u.Host = net.JoinHostPort(host, u.Port()) // the certificate has this name
		}
		if best == nil || u.Scheme == "https" && best.Scheme != "https" {
			best = u
		}
	}
	if best == nil {
		return nil, errors.New("the broker's own listens only on its loopback address")
	}
	return best, nil
}

func parseRegistryURL(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return nil, errors.New("the address of the broker's own is not an http:// or https:// URL")
	}
	return &url.URL{Scheme: u.Scheme, Host: u.Host, Path: strings.TrimRight(u.Path, "/")}, nil
}

func isLoopback(host string) bool {
	return strings.EqualFold(host, "localhost") || net.ParseIP(host).IsLoopback()
}

func hasHost(hosts []string, host string) bool {
	return slices.ContainsFunc(hosts, func(known string) bool {
		return strings.EqualFold(known, host) || isLoopback(known) && isLoopback(host)
	})
}

// withholding says why an address does not get the Kafka client's credentials. It is empty if it does.
type withholding string

const (
	otherHost withholding = "it is not on the host of a broker"
	clearText withholding = "it has no TLS, and the Kafka connection does not expose the login"
	unproven  withholding = "its address comes from a Kafka connection without TLS"
)

// withholds keeps credentials from anybody who does not get them over the Kafka connection.
func (s *Session) withholds(u *url.URL, brokerHosts []string) withholding {
	var seedHosts []string
	for _, seed := range s.seeds {
		seedHosts = append(seedHosts, (&url.URL{Host: seed}).Hostname())
	}
	isSeed := hasHost(seedHosts, u.Hostname())
	switch {
	case !isSeed && !hasHost(brokerHosts, u.Hostname()):
		return otherHost
	case s.config.ExposesLogin():
		return ""
	case u.Scheme != "https":
		return clearText
	case !s.config.UsesTLS() && !isSeed: // somebody on the path could have named a host of their own
		return unproven
	}
	return ""
}

func (s *Session) builtInClient(c serde.Connection, found builtInAddresses) (*sr.Client, error) {
	b := serde.BuiltIn{ClusterID: found.clusterID}
	withheld := s.withholds(found.urls[0], found.brokerHosts)
	for _, u := range found.urls {
		if s.withholds(u, found.brokerHosts) == withheld {
			b.URLs = append(b.URLs, u.String())
		}
	}
	trusted := withheld == "" || c.InheritsLogin()
	if trusted {
		b.Login = c.KafkaLogin
	}
	if trusted && s.config.UsesTLS() {
		b.DialTLS = func(ctx context.Context, address string) (net.Conn, error) {
			return s.config.Dial(ctx, address, limits.ClientConnectTimeout)
		}
	}
	switch {
	case b.Login != nil:
		b.LoginAdvice = "it refuses the Kafka login; set schema.registry.url with a login of its own"
	case c.KafkaLogin != nil:
		b.LoginAdvice = fmt.Sprintf("it needs a login, and Kafka's was not sent because %s; "+
			"-X basic.auth.credentials.source=SASL_INHERIT sends it anyway", withheld)
	default:
		b.LoginAdvice = "it needs a login; log in to Kafka with --command-config, " +
			"or set schema.registry.url and basic.auth.user.info"
	}
	client, warnings, err := c.BuiltInClient(b)
	s.warn(warnings)
	return client, err
}
