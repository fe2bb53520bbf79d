package backup

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"kaas/archive/bucket"
	"kaas/internal/crc32c"
	"kaas/meta"
)

const formatVersion = 1

// manifest describes one complete backup.
type manifest struct {
	Number         int64       `json:"number"`
	Began          time.Time   `json:"began"`
	NodeID         int32       `json:"nodeId"` // -1 for a cluster
	NextProducerID int64       `json:"nextProducerId"`
	Files          []file      `json:"files"`
	Partitions     []partition `json:"partitions"`
}

// file is a small file whose content is in the manifest.
type file struct {
	Path    string      `json:"path"`
	Mode    fs.FileMode `json:"mode"`
	Content []byte      `json:"content"`
}

type partition struct {
	Name      string    `json:"name"` // of the restored directory
	TopicID   meta.UUID `json:"topicId"`
	Index     int32     `json:"index"`
	LogDir    int       `json:"logDir"`
	LogStart  int64     `json:"logStart"`
	CleanedTo int64     `json:"cleanedTo"`
	Segments  []segment `json:"segments"`
	Files     []file    `json:"files,omitempty"`
	// Appended are batches that follow the last segment's.
	Appended []byte `json:"appended,omitempty"`
	// The rest is as in bucket.Partition, and absent up to v0.6.0.
	LeaderEpoch  int32  `json:"leaderEpoch,omitempty"`
	Acknowledged int64  `json:"acknowledged,omitempty"`
	StaleSinceMs int64  `json:"staleSinceMs,omitempty"`
	StaleReason  string `json:"staleReason,omitempty"`
}

// segment is the start of a .log file, up to the end of a valid batch.
type segment struct {
	Base       int64 `json:"base"`
	End        int64 `json:"end"`
	SizeBytes  int64 `json:"sizeBytes"`
	ModifiedMs int64 `json:"modifiedMs"`
	// Inode and the header of the last batch, at LastAt, tell whether a file still begins with these bytes.
	Inode      uint64  `json:"inode"`
	LastAt     int64   `json:"lastAt"`
	LastHeader []byte  `json:"lastHeader,omitempty"`
	Chunks     []chunk `json:"chunks,omitempty"`
	// extents take the place of Chunks outside a manifest.
	extents []bucket.Extent
	// salvagedTo is the offset up to which a changed file still had the extents.
	salvagedTo int64
	// cleanedTo is the cleaner's offset from before the file was opened.
	cleanedTo int64
	// compacted says that records were removed from the bytes that were read since the last cut.
	compacted bool
}

// chunk is a file of the backup with consecutive batches of one segment.
type chunk struct {
	Name      string `json:"name"`
	SizeBytes int64  `json:"sizeBytes"`
	CRC       uint32 `json:"crc32c"`
}

func (s *segment) storedBytes() (sum int64) {
	for _, c := range s.Chunks {
		sum += c.SizeBytes
	}
	return sum + extentBytes(s.extents)
}

func extentBytes(extents []bucket.Extent) (sum int64) {
	for i := range extents {
		sum += extents[i].SizeBytes
	}
	return sum
}

// check refuses names that lead out of their directory, and segments that their chunks do not fill.
func (m *manifest) check() error {
	var names []string
	for _, f := range m.Files {
		names = append(names, f.Path)
	}
	for _, p := range m.Partitions {
		names = append(names, p.Name)
		for _, f := range p.Files {
			names = append(names, f.Path)
		}
		if p.LogDir < 0 {
			return fmt.Errorf("%q is in log directory %d", p.Name, p.LogDir)
		}
		for _, s := range p.Segments {
			if s.storedBytes() != s.SizeBytes {
				return fmt.Errorf("segment %d of %q has %d of %d bytes", s.Base, p.Name, s.storedBytes(), s.SizeBytes)
			}
			for _, c := range s.Chunks {
				names = append(names, c.Name)
			}
		}
	}
	for _, name := range names {
		if !filepath.IsLocal(name) {
			return fmt.Errorf("%q is not a path inside the directory", name)
		}
	}
	return nil
}

// encodeDocument returns a line with the format and a checksum, followed by the value as JSON.
func encodeDocument(value any) ([]byte, error) {
	body, err := json.Marshal(value)
	body = append(body, '\n')
	return append(fmt.Appendf(nil, "kaas-backup %d %08x\n", formatVersion, crc32c.Sum(body)), body...), err
}

func decodeDocument(content []byte, into any) error {
	head, body, _ := bytes.Cut(content, []byte("\n"))
	var version int
	var sum uint32
	_, err := fmt.Sscanf(string(head), "kaas-backup %d %x", &version, &sum)
	if err == nil && version != formatVersion {
		return fmt.Errorf("it has format %d, and this kaas reads format %d; use the release that wrote it", version, formatVersion)
	}
	if err != nil || sum != crc32c.Sum(body) {
		return errChecksum
	}
	return json.Unmarshal(body, into)
}
