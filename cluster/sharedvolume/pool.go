// Package sharedvolume is the layout of cluster mode's volumes: the pool, the directories of
// incarnations, their fences, and the migration from and to plain log directories. It also has the
// proof that fences work on a volume (proof.go).
//
// docs/dev/formats/cluster.md describes the files and what a crash leaves of each operation.
package sharedvolume

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strconv"
	"sync"

	"kaas/cluster/assignment"
	"kaas/internal/vfs"
	"kaas/logstore/volume"
)

// Names in a volume, and in its cluster directory.
const (
	incarnationsName = volume.IncarnationsName
	keptName         = "kept"
	clusterName      = "cluster"
	peerKeyName      = "peer-key"
	nodeLocksName    = "node-locks"
)

const peerKeyBytes = 32

// Volume is one element of log.dirs.
type Volume struct {
	Name, ID, Path string
	// Local is true for a file system that only this machine can mount.
	Local bool

	files  vfs.Volume
	proofs *ProofMount // only of the home volume of a Pool
}

func (v Volume) join(names ...string) string {
	return filepath.Join(v.Path, filepath.Join(names...))
}

func (v Volume) dir(id assignment.IncarnationID) string { return v.join(relativeDir(id)) }

func relativeDir(id assignment.IncarnationID) string {
	return filepath.Join(incarnationsName, strconv.FormatInt(int64(id), 10))
}

// checkMounted must pass before the absence of a file is given any meaning.
func (v Volume) checkMounted() error {
	p, found, err := readProperties(v.files, v.Path)
	if err == nil && (!found || p.volumeID != v.ID) {
		err = fmt.Errorf("volume %s is not mounted at %s", v.Name, v.Path)
	}
	return err
}

// Pool is the volumes that this broker has mounted. Its methods may be called concurrently.
type Pool struct {
	logger  *slog.Logger
	volumes []Volume // the home volume first
	log     *assignment.FileLog
	peerKey []byte

	sealed   sync.Map   // the ids of the incarnations that this process has sealed
	cleaning sync.Mutex // one CleanUp at a time
	// +checklocks:cleaning
	cleaned map[assignment.IncarnationID]int // how many partitions the last clean-up of each has left
	// +checklocks:cleaning
	takeovers takeoverWatch
}

// Close stops polling the log.
func (p *Pool) Close() error { return p.log.Close() }

// Log returns the assignment log.
func (p *Pool) Log() *assignment.FileLog { return p.log }

// ClusterID returns the cluster's id.
func (p *Pool) ClusterID() string { return p.log.Current().ClusterID }

// Home returns the volume with the log, the fences, trash/ and resources/.
func (p *Pool) Home() Volume { return p.volumes[0] }

// Volumes returns the mounted volumes, the home volume first.
func (p *Pool) Volumes() []Volume { return slices.Clone(p.volumes) }

func (p *Pool) volume(name string) (Volume, bool) {
	for _, v := range p.volumes {
		if v.Name == name || name == "" {
			return v, true
		}
	}
	return Volume{}, false
}

// Dir returns the log directory of an incarnation on a volume; "" names the home volume. It is
// false if this broker has not mounted that volume.
func (p *Pool) Dir(volume string, id assignment.IncarnationID) (string, bool) {
	if v, mounted := p.volume(volume); mounted {
		return v.dir(id), true
	}
	return "", false
}

// Dirs returns the log directories of an incarnation in the order of Volumes.
func (p *Pool) Dirs(id assignment.IncarnationID) []string { return dirsOf(p.volumes, id) }

func dirsOf(volumes []Volume, id assignment.IncarnationID) (dirs []string) {
	for _, v := range volumes {
		dirs = append(dirs, v.dir(id))
	}
	return dirs
}

func namesOf(volumes []Volume) (names []string) {
	for _, v := range volumes {
		names = append(names, v.Name)
	}
	return names
}

// PeerKey returns the cluster's secret of 32 random bytes.
func (p *Pool) PeerKey() []byte { return slices.Clone(p.peerKey) }
