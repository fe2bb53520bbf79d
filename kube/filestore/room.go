//go:build linux

package filestore

import (
	"errors"
	"fmt"
	"strings"

	"kaas/internal/budget"
	"kaas/kube/filestore/yamltext"
	"kaas/meta"
	"kaas/meta/capacity"
)

const (
	// refusedTopics is how many topics are loaded without room for their partitions, so that their
	// status can say so. Each may take refusedTopicBytes.
	refusedTopics     = 4
	refusedTopicBytes = 16 << 10
	// requiredClaimants is how many manifests for one name are loaded as capacity.Required.
	requiredClaimants = 4

	// Parsing a document takes this much for a moment, and may take parseShares times the share.
	parseValueBytes = 200
	parseTextCopies = 8
	parseShares     = 2
	// smallDocumentBytes is the size below which a document is always parsed.
	smallDocumentBytes = 16 << 10
)

var errTooLarge = errors.New("it is too large for the broker's memory limit")

// Memory bounds the new manifests that a store loads. All fields are required.
type Memory struct {
	// Share is only read. A capacity.Ledger counts what the store has loaded.
	Share *budget.Share
	// DefaultPartitions is num.partitions.
	DefaultPartitions int32
	// Priority is Required for what must never wait, and Urgent for a user that restricts access.
	Priority func(meta.Object) capacity.Priority
	// Gap is told whether such restrictions wait.
	Gap *meta.ACLGapSignal
}

// loader decides which manifests of a file fit into memory, and which wait. Owner: Store.writeMu.
type loader struct {
	*environment
	catalog *catalog
	index   *index

	// room is that of the look under way, or nil until it is needed.
	room *room
	// listed counts the waitingDocuments of all files.
	listed          int
	reportedWaiting int
	// missing is anyMissing as of the beginning of the last scan.
	missing bool
	// withoutJournal is set during a first scan that has only the files to go by.
	withoutJournal bool
}

// room is what one look at the files may still load.
type room struct {
	freeBytes int64
	// refused counts the topics that have no room for their partitions.
	refused   int
	claimants map[string]int
	// wanted has the keySum of each known resource, and of the Secrets that those refer to.
	wanted map[uint64]bool
}

// currentRoom does not go by the share alone, which lags behind the store and is empty at a start.
func (l *loader) currentRoom() *room {
	if l.room != nil {
		return l.room
	}
	memory := l.options.Memory
	r := &room{claimants: map[string]int{}, wanted: map[uint64]bool{}}
	var storedBytes int64
	for key := range l.index.places {
		if object := l.catalog.current(key); object != nil {
			storedBytes += r.count(object, memory)
		}
	}
	for key, entry := range l.index.journal.entries {
		if l.index.places[key] != nil || !entry.LostSince.IsZero() {
			continue
		}
		// The first scan is about to load it. lastGood reports an entry that cannot be read.
		if object, err := entry.object(); err == nil {
			storedBytes += r.count(object, memory)
			if user, ok := object.(*meta.KafkaUser); ok && user.Status.Secret != "" {
				storedBytes += capacity.SecretBytes
			}
		}
	}
	for _, file := range l.index.files {
		r.freeBytes -= file.extraBytes()
	}
	r.freeBytes += memory.Share.LimitBytes() - max(memory.Share.UsedBytes(), storedBytes)
	l.room = r
	return r
}

// count sets aside what a known resource has yet to take, and returns what it takes now.
func (r *room) count(object meta.Object, memory *Memory) (storedBytes int64) {
	if observedGeneration(object) == 0 {
		r.freeBytes -= capacity.GrowthBytes(object, memory.DefaultPartitions)
	}
	r.wanted[keySum(keyOf(object))] = true
	for _, name := range secretsOf(object) {
		r.wanted[keySum(resourceKey{meta.KindSecret, name})] = true
	}
	if topic, ok := object.(*meta.KafkaTopic); ok && topic.Status.PartitionCount == 0 {
		r.refused++
	}
	return capacity.Of(object).Bytes()
}

// secretsOf returns the names of the Secrets in which a user's password may be.
func secretsOf(object meta.Object) []string {
	user, ok := object.(*meta.KafkaUser)
	if !ok {
		return nil
	}
	name, _ := yamltext.TreeAt(user.Spec.Authentication, "password", "valueFrom", "secretKeyRef")["name"].(string)
	return []string{user.Metadata.Name, user.Status.Secret, name}
}

// hasRoomFor reports whether a document would be loaded now.
func (l *loader) hasRoomFor(document waitingDocument) bool {
	r := l.currentRoom()
	return document.neededBytes <= r.freeBytes || r.wanted[document.key]
}

// load decides on a parsed document, and takes its memory from the room if it is loaded.
func (l *loader) load(document parsedDocument) (_ waitingDocument, loaded bool) {
	if l.index.places[document.key] != nil || l.index.journal.entries[document.key] != nil {
		return waitingDocument{}, true // an edit may revoke access or lengthen a retention
	}
	memory, object, r := l.options.Memory, document.object, l.currentRoom()
	priority, claim := memory.Priority(object), claimOf(object)
	storedBytes := capacity.Of(object).Bytes()
	bytes := storedBytes + capacity.GrowthBytes(object, memory.DefaultPartitions)
	waiting := waitingDocument{
		sum: document.sum, key: keySum(document.key), claim: segmentSum(claim), neededBytes: bytes,
		at: int32(document.at), restricts: priority == capacity.Urgent, secret: document.key.Kind == meta.KindSecret,
	}
	// A status shows that it was in force, here or elsewhere. For a topic, the data tells where.
	isTopic := document.key.Kind == meta.KindTopic
	wasInForce := !isTopic && observedGeneration(object) > 0
	if waiting.restricts || wasInForce {
		waiting.neededBytes -= capacity.OverdraftBytes(memory.Share)
	}
	switch {
	case l.hasRoomFor(waiting), wasInForce && l.withoutJournal:
	case priority == capacity.Required && l.index.claims[claim]+r.claimants[claim] < requiredClaimants:
		r.claimants[claim]++
	case isTopic && r.refused < refusedTopics && storedBytes <= refusedTopicBytes && !hasPartitions(object):
		r.refused++
		bytes = storedBytes
	default:
		return waiting, false
	}
	r.freeBytes -= bytes
	return waitingDocument{}, true
}

// hasPartitions is true for a manifest that brings a status, which the reconciler does not refuse.
func hasPartitions(topic meta.Object) bool { return topic.(*meta.KafkaTopic).Status.PartitionCount > 0 }

// checkSize refuses a document whose parsing alone could get the broker killed, unless it may be
// that of a large resource in force and has hardly grown.
func (l *loader) checkSize(segment string) error {
	if len(segment) < smallDocumentBytes {
		return nil
	}
	bytes := int64(yamltext.EstimateValues(segment))*parseValueBytes + int64(len(segment))*parseTextCopies
	if bytes <= parseShares*l.options.Memory.Share.PlannedBytes() {
		return nil
	}
	for key, entry := range l.index.journal.entries {
		grown := entry.FileBytes > 0 && int64(len(segment)) > entry.FileBytes+entry.FileBytes/8
		if entry.Spec == nil && !grown && strings.Contains(segment, key.Name) {
			return nil
		}
	}
	return fmt.Errorf("%w: reading it takes %d MiB; split it, or raise the limit", errTooLarge, bytes>>20+1)
}
