package sharedvolume

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	"kaas/cluster/assignment"
	"kaas/internal/crc32c"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
)

// clusterVersion is the version in the meta.properties of a volume. Kafka and standalone brokers
// refuse it and quote it in their error.
const (
	versionPrefix  = "kaas-cluster-"
	clusterVersion = versionPrefix + "1"
)

// The values of the property migration.
const (
	toCluster    = "to-cluster"
	toStandalone = "to-standalone"
)

// properties are the meta.properties of a volume.
type properties struct {
	// plain marks the file of a standalone broker. volumeID is then its directory.id.
	plain                        bool
	clusterID                    string
	volumeID, volumeName, homeID string

	migration   string                   // only on the home volume; "": none is under way
	nodeID      int32                    // if plain or during a migration
	incarnation assignment.IncarnationID // during a migration
}

const sumPrefix = "# crc32c "

func sumLine(body string) string { return fmt.Sprintf("%s%08x", sumPrefix, crc32c.Sum([]byte(body))) }

func (p properties) encode() []byte {
	body := fmt.Sprintf("version=%s\ncluster.id=%s\nvolume.id=%s\nvolume.name=%s\nhome.volume.id=%s\n",
		clusterVersion, p.clusterID, p.volumeID, p.volumeName, p.homeID)
	if p.migration != "" {
		body += fmt.Sprintf("migration=%s\nnode.id=%d\nincarnation=%d\n", p.migration, p.nodeID, p.incarnation)
	}
	return []byte(sumLine(body) + "\n" + body)
}

// replace is for the holder of the migration's lock.
func (p properties) replace(v Volume) error {
	return vfs.WriteFileAtomic(v.files.FS, v.join(checkpoint.MetaName), v.Path, p.encode())
}

func readProperties(files vfs.Volume, dir string) (p properties, found bool, err error) {
	name := filepath.Join(dir, checkpoint.MetaName)
	content, err := files.ReadFile(name, limits.StoreFileBytes)
	if vfs.IsAbsent(err) {
		return p, false, checkpoint.CheckRestored(files.FS, dir, nil)
	}
	if err == nil {
		err = checkpoint.CheckRestored(files.FS, dir, content)
	}
	if err != nil {
		return p, false, err
	}
	if head, body, _ := strings.Cut(string(content), "\n"); strings.HasPrefix(head, sumPrefix) && head != sumLine(body) {
		return p, false, fmt.Errorf("%s does not match its checksum: correct it from a backup and delete its first line", name)
	}
	values := map[string]string{}
	for line := range strings.Lines(string(content)) {
		key, value, _ := strings.Cut(line, "=")
		values[strings.TrimSpace(key)] = strings.TrimSpace(value)
	}
	p = properties{
		clusterID: values["cluster.id"], volumeID: values["volume.id"], volumeName: values["volume.name"],
		homeID: values["home.volume.id"], migration: values["migration"],
	}
	node, nodeErr := strconv.ParseInt(values["node.id"], 10, 32)
	incarnation, _ := strconv.ParseInt(values["incarnation"], 10, 64) // checked below
	p.nodeID, p.incarnation = int32(node), assignment.IncarnationID(incarnation)
	switch version := values["version"]; {
	case !strings.HasPrefix(version, versionPrefix):
		p = properties{plain: true, clusterID: p.clusterID, volumeID: values["directory.id"], nodeID: p.nodeID}
		if version != "1" || nodeErr != nil || p.clusterID == "" || p.volumeID == "" {
			return p, true, incompleteError(name)
		}
	case version != clusterVersion:
		return p, false, fmt.Errorf("%s has version %q, and this kaas reads %s; run the release that wrote it", name, version, clusterVersion)
	case p.clusterID == "" || p.volumeID == "" || p.volumeName == "" || p.homeID == "",
		p.migration != "" && (p.migration != toCluster && p.migration != toStandalone || nodeErr != nil || incarnation < 1):
		return p, false, fmt.Errorf("%s lacks a property or has an invalid one; correct it from a backup", name)
	}
	return p, true, nil
}

func incompleteError(name string) error {
	return fmt.Errorf("%s is not of version 1 with cluster.id, node.id and directory.id; if it is a standalone broker's, start and stop once with --standalone", name)
}
