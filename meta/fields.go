package meta

import (
	"maps"
	"slices"
	"strings"
)

// FieldSet holds the fields that a mapping in a manifest may have; for a list, those of its
// items. A field whose own set is nil is a scalar, or a mapping with free keys.
type FieldSet map[string]FieldSet

// Names returns the names of the fields, sorted.
func (f FieldSet) Names() []string { return slices.Sorted(maps.Keys(f)) }

// ManifestFields returns the fields of a manifest of that kind. The result is shared and
// must not be changed.
func ManifestFields(kind Kind) FieldSet { return manifestFields[kind] }

var (
	metadataFields = FieldSet{
		"name": nil, "generateName": nil, "namespace": nil, "selfLink": nil, "uid": nil, "resourceVersion": nil,
		"generation": nil, "creationTimestamp": nil, "deletionTimestamp": nil, "deletionGracePeriodSeconds": nil,
		"labels": nil, "annotations": nil, "ownerReferences": nil, "finalizers": nil, "managedFields": nil,
	}
	userSpecFields = FieldSet{
		"userName": nil,
		"authentication": {
			"type": nil, "validityDays": nil, "renewalDays": nil,
			"password": {"name": nil, "key": nil, "valueFrom": {"secretKeyRef": {"name": nil, "key": nil, "optional": nil}}},
			"scram": {
				"salt": nil, "storedKey": nil, "serverKey": nil, "iterations": nil,
				"sha256": {"salt": nil, "storedKey": nil, "serverKey": nil, "iterations": nil, "samePassword": nil},
			},
		},
		"authorization": {
			"type": nil,
			"acls": {"type": nil, "host": nil, "operation": nil, "operations": nil, "resource": {"type": nil, "name": nil, "patternType": nil}},
		},
		"quotas": {
			"producerMaxByteRatePerBroker": nil, "consumerMaxByteRatePerBroker": nil, "requestPercentage": nil,
			"producerByteRate": nil, "consumerByteRate": nil, "controllerMutationRate": nil,
		},
		"template": {"secret": {"metadata": {"labels": nil, "annotations": nil}}},
	}
	schemaSpecFields = FieldSet{
		"subject": nil, "type": nil, "schema": nil, "schemaFile": nil, "compatibility": nil, "compatibilityPolicy": nil,
		"references": {"name": nil, "subject": nil, "version": nil},
	}
	manifestFields = map[Kind]FieldSet{
		KindTopic:         withSpec(FieldSet{"topicName": nil, "partitions": nil, "replicas": nil, "config": nil, "storage": {"volumes": nil}}),
		KindUser:          withSpec(userSpecFields),
		KindBrokerConfig:  withSpec(FieldSet{"brokerId": nil, "config": nil}),
		KindGroupConfig:   withSpec(FieldSet{"name": nil, "config": nil}),
		KindClientMetrics: withSpec(FieldSet{"name": nil, "config": nil}),
		KindQuota:         withSpec(FieldSet{"name": nil, "config": nil}),
		KindSchema:        withSpec(schemaSpecFields),
		KindSecret:        {"apiVersion": nil, "kind": nil, "metadata": metadataFields, "type": nil, "immutable": nil, "data": nil, "stringData": nil},
	}
)

func withSpec(spec FieldSet) FieldSet {
	return FieldSet{"apiVersion": nil, "kind": nil, "metadata": metadataFields, "spec": spec, "status": nil}
}

// Nearest returns the candidate of which word is most likely a misspelling, or "". Letter
// case, spaces, hyphens and underscores do not count as differences.
func Nearest(word string, candidates ...string) string {
	word = foldSpelling(word)
	nearest, least := "", 0
	for _, candidate := range candidates {
		folded := foldSpelling(candidate)
		allowed := 1
		if len(folded) > 5 {
			allowed = 2
		}
		if len(word) > len(folded)+allowed || len(word) < len(folded)-allowed {
			continue
		}
		if distance := editDistance(word, folded); distance <= allowed && (nearest == "" || distance < least) {
			nearest, least = candidate, distance
		}
	}
	return nearest
}

func foldSpelling(word string) string {
	return strings.Map(func(r rune) rune {
		if r == '-' || r == '_' || r == ' ' || r == '\u00a0' || r == '\u200b' || r == '\ufeff' {
			return -1
		}
		return r
	}, strings.ToLower(word))
}

// editDistance counts insertions, deletions, substitutions and swaps of adjacent bytes.
func editDistance(a, b string) int {
	older, previous, row := make([]int, len(b)+1), make([]int, len(b)+1), make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := 1; i <= len(a); i++ {
		older, previous, row = previous, row, older
		row[0] = i
		for j := 1; j <= len(b); j++ {
			substitution := previous[j-1]
			if a[i-1] != b[j-1] {
				substitution++
			}
			row[j] = min(substitution, previous[j]+1, row[j-1]+1)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], older[j-2]+1)
			}
		}
	}
	return row[len(b)]
}
