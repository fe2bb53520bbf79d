package auth

import (
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
)

// ErrMalformedSubnet marks a host that has a slash and is no subnet. Kafka refuses only those. It
// accepts any other text, such as a host name, and never matches it.
var ErrMalformedSubnet = errors.New("not a valid subnet")

// CheckHost returns why no client can match the host of an ACL, or nil if one can.
func CheckHost(host string) error {
	switch {
	case host == Wildcard || newHostPattern(host, PermissionAllow).subnet.IsValid():
		return nil
	case strings.Contains(host, "/"):
		return fmt.Errorf("host %.100q is %w; write it like 192.0.2.0/24 or 2001:db8::/32",
			host, ErrMalformedSubnet)
	}
	return fmt.Errorf("host %.100q matches no client; write an IP address, a subnet or *", host)
}

// hostPattern is the compiled host of an ACL. The ACL keeps the text, because Kafka lists and
// filters hosts as they were written.
type hostPattern struct {
	text   string
	subnet netip.Prefix // of full length for an address; invalid if the text is neither
	zone   string       // "": any
}

func newHostPattern(text string, permission Permission) hostPattern {
	pattern := hostPattern{text: text}
	address, length, isSubnet := strings.Cut(text, "/")
	if strings.HasPrefix(address, "[") && strings.HasSuffix(address, "]") && strings.Contains(address, ":") {
		address = address[1 : len(address)-1]
	}
	ip, err := netip.ParseAddr(address)
	if err != nil && isSubnet {
		ip, err = netip.ParseAddr(withoutLeadingZeros(address))
	}
	if err != nil {
		return pattern
	}
	if !isSubnet {
		// A zone has a name and a number, and both differ between machines. A denial must not be
		// missed for that.
		if permission != PermissionDeny {
			pattern.zone = ip.Zone()
		}
		ip = ip.Unmap()
		pattern.subnet = netip.PrefixFrom(ip, ip.BitLen())
		return pattern
	}
	bits, err := strconv.ParseUint(length, 10, 8)
	refusedByKafka := ip.Is4In6() || ip.Is4() && len(length) > 2
	if err == nil && !refusedByKafka {
		pattern.subnet = netip.PrefixFrom(ip, int(bits))
	}
	return pattern
}

// withoutLeadingZeros reads the parts of an IPv4 address as decimal, as Kafka does in a subnet.
func withoutLeadingZeros(address string) string {
	parts := strings.Split(address, ".")
	for i, part := range parts {
		n, err := strconv.ParseUint(part, 10, 8)
		if err != nil || len(part) > 3 {
			return address
		}
		parts[i] = strconv.FormatUint(n, 10)
	}
	return strings.Join(parts, ".")
}

func (p *hostPattern) matches(client *clientHost) bool {
	if p.text == client.text {
		return true
	}
	return p.subnet.IsValid() && p.subnet.Contains(client.address()) &&
		(p.zone == "" || p.zone == client.zone)
}

// clientHost is the host of one authorization. Most ACLs name no host, so it is parsed only when
// one does.
type clientHost struct {
	text   string
	parsed bool
	ip     netip.Addr
	zone   string
}

// address is invalid for a caller without one. netip would allocate for a zone or an empty text.
func (c *clientHost) address() netip.Addr {
	if c.parsed || c.text == "" {
		return c.ip
	}
	c.parsed = true
	address, zone, _ := strings.Cut(c.text, "%")
	if ip, err := netip.ParseAddr(address); err == nil {
		c.ip, c.zone = ip.Unmap(), zone
	}
	return c.ip
}

// appliesTo is for callers that have no compiled rules.
func (acl *ACL) appliesTo(client *clientHost) bool {
	if acl.Host == Wildcard {
		return true
	}
	pattern := newHostPattern(acl.Host, acl.Permission)
	return pattern.matches(client)
}
