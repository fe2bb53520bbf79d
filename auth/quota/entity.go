package quota

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Name is the user, client id or IP address of an Entity. The zero value means that the entity
// has no such part.
type Name struct {
	// Value is empty for the default.
	Value   string
	Present bool
}

// Named returns the Name with this value. The empty string gives the default.
func Named(value string) Name { return Name{Value: value, Present: true} }

// Entity is what a quota is set for (KIP-546): a user, a client id, both, or an IP address.
type Entity struct{ User, ClientID, IP Name }

// NamedUser reports whether the entity is one user alone. Its quotas belong to its KafkaUser.
func (e Entity) NamedUser() bool { return e.User.Value != "" && !e.ClientID.Present }

const defaultSegment = "<default>"

// Shown returns a name for people. It is in quotes if it could be taken for the default.
func (n Name) Shown() string {
	switch {
	case n.Present && n.Value == "":
		return defaultSegment
	case n.Value == defaultSegment || strings.HasPrefix(n.Value, `"`):
		return strconv.Quote(n.Value)
	}
	return n.Value
}

// String returns the entity as a path, such as users/alice/clients/<default> or ips/10.0.0.1.
func (e Entity) String() string {
	var segments []string
	add := func(kind string, name Name) {
		if name.Present {
			segments = append(segments, kind, escapeName(name.Value))
		}
	}
	add("users", e.User)
	add("clients", e.ClientID)
	add("ips", e.IP)
	return strings.Join(segments, "/")
}

func escapeName(name string) string {
	if name == "" {
		return defaultSegment
	}
	var out strings.Builder
	for len(name) > 0 {
		r, size := utf8.DecodeRuneInString(name)
		if r == '%' || r == '/' || r == '<' || r == utf8.RuneError || !unicode.IsPrint(r) {
			for _, b := range []byte(name[:size]) {
				fmt.Fprintf(&out, "%%%02X", b)
			}
		} else {
			out.WriteString(name[:size])
		}
		name = name[size:]
	}
	return out.String()
}

// CanonicalIP returns the one spelling of an address that entities use.
func CanonicalIP(text string) (string, error) {
	ip, err := netip.ParseAddr(text)
	if err != nil {
		return "", fmt.Errorf("%.100q is not an IP address", text)
	}
	return ip.Unmap().WithZone("").String(), nil
}

// ParseEntity reads the spec.name of a KafkaQuota. It accepts only the spelling of Entity.String,
// so that two resources for one entity always have the same name and are found to conflict.
func ParseEntity(path string) (Entity, error) {
	var e Entity
	var names []*Name
	switch s := strings.SplitN(path, "/", 5); {
	case len(s) == 2 && s[0] == "users":
		names = []*Name{&e.User}
	case len(s) == 2 && s[0] == "clients":
		names = []*Name{&e.ClientID}
	case len(s) == 2 && s[0] == "ips":
		names = []*Name{&e.IP}
	case len(s) == 4 && s[0] == "users" && s[2] == "clients":
		names = []*Name{&e.User, &e.ClientID}
	default:
		return Entity{}, fmt.Errorf("%.100q is not a quota entity; write users/<default>, clients/ID, users/NAME/clients/ID or ips/ADDRESS, "+
			"where <default> may stand for each name", path)
	}
	segments := strings.Split(path, "/")
	for i, name := range names {
		segment := segments[2*i+1]
		if segment == defaultSegment {
			*name = Named("")
			continue
		}
		value, err := url.PathUnescape(segment)
		if err != nil || value == "" {
			return Entity{}, fmt.Errorf("%.100q has an empty name or a %% that is not written as %%25", path)
		}
		if name == &e.IP {
			if value, err = CanonicalIP(value); err != nil {
				return Entity{}, err
			}
		}
		*name = Named(value)
	}
	switch {
	case e.NamedUser():
		return Entity{}, errors.New("the quotas of a named user belong in spec.quotas of its KafkaUser")
	case e.String() != path:
		return Entity{}, fmt.Errorf("write %.100q as %.300q", path, e)
	}
	return e, nil
}

// Keys returns the quotas that the entity can have.
func (e Entity) Keys() []string {
	if e.IP.Present {
		return []string{ConnectionCreationRate}
	}
	return slices.Clone(keyOf[:])
}

// CheckValue applies Kafka's rules for the value of a quota.
func CheckValue(key string, value float64) error {
	whole := math.Abs(value-math.Round(value)) <= 1e-6
	switch {
	case math.IsInf(value, 1):
		return fmt.Errorf("the quota %s must be finite; remove it to lift the limit", key)
	case !(value > 0):
		return fmt.Errorf("the quota %s must be greater than 0", key)
	case key == ConnectionCreationRate && (value > math.MaxInt32 || !whole):
		return fmt.Errorf("the quota %s must be an Int value", key)
	case (key == ProducerByteRate || key == ConsumerByteRate) && (value >= 1<<63 || !whole):
		return fmt.Errorf("the quota %s must be a Long value", key)
	}
	return nil
}

// ConfigKey returns the quota that a key of a KafkaQuota stands for once it is in dotted form.
func ConfigKey(dotted string) string { return strings.ReplaceAll(dotted, ".", "_") }

// ParseConfig reads the name and the configuration of a KafkaQuota.
func ParseConfig(path string, config map[string]string) (Entity, map[string]float64, error) {
	entity, err := ParseEntity(path)
	if err != nil {
		return Entity{}, nil, fmt.Errorf("spec.name: %w", err)
	}
	values := make(map[string]float64, len(config))
	for _, written := range slices.Sorted(maps.Keys(config)) {
		key := ConfigKey(written)
		if !slices.Contains(entity.Keys(), key) {
			return Entity{}, nil, fmt.Errorf("%.100q is not a quota of this entity; use %s", written, strings.Join(entity.Keys(), ", "))
		}
		if _, twice := values[key]; twice {
			return Entity{}, nil, fmt.Errorf("%s is given twice", key)
		}
		if values[key], err = strconv.ParseFloat(strings.TrimSpace(config[written]), 64); err != nil {
			return Entity{}, nil, fmt.Errorf("%s is %.100q, which is not a number", key, config[written])
		}
		if err := CheckValue(key, values[key]); err != nil {
			return Entity{}, nil, err
		}
	}
	return entity, values, nil
}
