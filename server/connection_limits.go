package server

import (
	"cmp"
	"context"
	"maps"
	"net"
	"net/netip"
	"reflect"
	"slices"
	"time"

	"kaas/netio"
)

// overrideLookupTimeout bounds the name lookups for max.connections.per.ip.overrides together.
const overrideLookupTimeout = 5 * time.Second

// applyConnectionLimits gives the network the limits that the configuration has at this moment.
func (s *Server) applyConnectionLimits() {
	// A lookup takes time, in which a concurrent call may apply newer values. The loop restores them.
	for {
		limits, hosts := s.configuredLimits()
		s.network.SetConnectionLimits(*s.withOverrides(limits, hosts))
		if limitsNow, hostsNow := s.configuredLimits(); reflect.DeepEqual(limits, limitsNow) && maps.Equal(hosts, hostsNow) {
			return
		}
	}
}

// connectionLimits are the limits for the first connection.
func (s *Server) connectionLimits() *netio.ConnectionLimits {
	return s.withOverrides(s.configuredLimits())
}

// configuredLimits returns the limits, and the overrides by address or host name.
func (s *Server) configuredLimits() (netio.ConnectionLimits, map[string]int32) {
	total, perIP := s.config.CurrentMaxConnections()
	hosts := s.config.CurrentConnectionOverrides()
	// A value that would lock out every client, including the one that could change it, sets no limit.
	total = cmp.Or(total, netio.Unlimited)
	if perIP == 0 && len(hosts) == 0 {
		perIP = netio.Unlimited
	}
	limits := netio.ConnectionLimits{
		ListenerLimits: netio.ListenerLimits{Max: int(total), CreationRate: int(s.config.CurrentMaxConnectionCreationRate())},
		MaxPerIP:       int(perIP),
		Listeners:      map[string]netio.ListenerLimits{},
	}
	for _, l := range s.config.Listeners {
		cfg := s.config.ForListener(l.Name)
		own := func(key string) int {
			if cfg.Overrides(key) {
				return int(cfg.Int(key))
			}
			return netio.Unlimited
		}
		limits.Listeners[l.Name] = netio.ListenerLimits{Max: own("max.connections"), CreationRate: own("max.connection.creation.rate")}
	}
	return limits, hosts
}

// withOverrides resolves the hosts. A name's limit applies to each of its addresses, unless the
// address is listed itself.
func (s *Server) withOverrides(limits netio.ConnectionLimits, hosts map[string]int32) *netio.ConnectionLimits {
	ctx, cancel := context.WithTimeout(context.Background(), overrideLookupTimeout)
	defer cancel()
	limits.Overrides = map[netip.Addr]int{}
	for _, host := range slices.Sorted(maps.Keys(hosts)) {
		if ip, err := netip.ParseAddr(host); err == nil {
			limits.Overrides[ip.Unmap().WithZone("")] = int(hosts[host])
			continue
		}
		ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
		if err != nil {
			s.logger.Warn("cannot resolve a host of max.connections.per.ip.overrides; max.connections.per.ip applies to it", "host", host, "error", err)
		}
		for _, ip := range ips {
			ip = ip.Unmap().WithZone("")
			if _, listed := limits.Overrides[ip]; !listed {
				limits.Overrides[ip] = int(hosts[host])
			}
		}
	}
	return &limits
}
