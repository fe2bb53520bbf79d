package kafkaimport

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"kaas/internal/vfs"
	"kaas/kube/filestore"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/meta/settingsfile"
)

const (
	// stagingName is resources/ while it is written.
	stagingName = "kaas-import.tmp"
	// markerName in resources/ says that an import wrote the directory.
	markerName = ".imported-from-kafka"
)

type manifest struct {
	name, text string
	mode       fs.FileMode
}

// add plans the file of one resource, and checks that the resource store can read it.
func (p *plan) add(object meta.Object, kafkaName, details string) error {
	kind := object.ResourceKind()
	text, err := filestore.EncodeDocument(object)
	if err == nil {
		_, err = filestore.ReadDocuments(text)
	}
	if err != nil {
		return fmt.Errorf("%s %q: %w", kind, kafkaName, err)
	}
	name := strings.ToLower(string(kind)) + "-" + object.Meta().Name
	if len(name) > 200 {
		sum := sha256.Sum256([]byte(name))
		name = fmt.Sprintf("%s-%x", name[:180], sum[:8])
	}
	mode := fs.FileMode(0o640)
	if kind == meta.KindUser {
		mode = 0o600
	}
	p.files = append(p.files, manifest{name + ".yaml", text, mode})
	p.Resources = append(p.Resources, strings.TrimSpace(fmt.Sprintf("%s %q %s", kind, kafkaName, details)))
	return nil
}

// steps are the durable changes in their order. Until publish, the broker refuses the directory and
// a repeated import starts over. After it, a repeated import does only the remaining steps.
func (p *plan) steps() []func() error {
	finish := []func() error{p.listLogDirs, p.moveMetadata, p.blockKafka, p.keepOwner}
	if p.node.imported {
		return finish
	}
	return append([]func() error{p.stage, p.writeProducerIDs, p.recordSettings, p.publish}, finish...)
}

func (p *plan) stage() error {
	for _, dir := range p.node.dirs {
		if err := os.RemoveAll(filepath.Join(dir.path, stagingName)); err != nil {
			return err
		}
	}
	staging := filepath.Join(p.node.home.path, stagingName)
	if err := os.Mkdir(staging, 0o750); err != nil {
		return err
	}
	for _, m := range append(p.files, manifest{name: markerName, mode: 0o640}) {
		file, err := os.OpenFile(filepath.Join(staging, m.name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, m.mode)
		if err != nil {
			return err
		}
		_, err = file.WriteString(m.text)
		if err := errors.Join(err, p.node.home.own(file.Name()), file.Sync(), file.Close()); err != nil {
			return err
		}
	}
	return errors.Join(p.node.home.own(staging), vfs.OS.SyncDir(staging))
}

func (p *plan) writeProducerIDs() error {
	var ids checkpoint.ProducerIDs
	if _, err := ids.Open(vfs.OS, p.node.home.path); err != nil {
		return err
	}
	return ids.StartAbove(p.image.NextProducerID - 1)
}

// recordSettings makes the broker refuse a start that lacks Kafka's authorizer, its secured
// listeners or its retention of offsets. None can be a dynamic setting, as the retention of records is.
func (p *plan) recordSettings() error {
	record := settingsfile.Record{
		"authorizer.class.name":     p.config.AuthorizerClassName,
		"offsets.retention.minutes": fmt.Sprint(p.config.OffsetsRetentionMinutes),
	}
	if p.config.Authenticates() || p.config.Encrypts() {
		record[settingsfile.ListenersKey] = p.config.StaticValue(settingsfile.ListenersKey)
	}
	if !p.hasConfig && len(p.image.ACLs) > 0 {
		record["authorizer.class.name"] = config.StandardAuthorizer
	}
	home := p.node.home.path
	return vfs.WriteFileAtomic(vfs.OS, filepath.Join(home, layout.SettingsName), home, record.Encode())
}

func (p *plan) publish() error { return p.node.home.rename(stagingName, layout.ResourcesName) }

// listLogDirs keeps a first start with only some of the directories from creating the partitions of
// the others empty. Directories have ids since Kafka 3.7.
func (p *plan) listLogDirs() error {
	home := p.node.home
	if len(p.node.logDirs) < 2 || home.has(layout.KnownDirsName) {
		return nil
	}
	var list []byte
	for _, dir := range p.node.logDirs {
		if dir.meta.DirectoryID != "" {
			list = fmt.Appendf(list, "%s %s\n", dir.meta.DirectoryID, dir.path)
		}
	}
	return vfs.WriteFileAtomic(vfs.OS, filepath.Join(home.path, layout.KnownDirsName), home.path, list)
}

// moveMetadata keeps the broker from taking the metadata log for a partition.
func (p *plan) moveMetadata() error {
	dir := p.node.metadata
	if dir == nil {
		return nil
	}
	return dir.rename(layout.KafkaMetadataName, layout.ImportedMetadataName)
}

// blockKafka puts a file where the metadata log was. Kafka then fails to start; with an empty
// metadata log it would discard every partition as a stray.
func (p *plan) blockKafka() error {
	const text = "kaas import kafka has taken over this directory. This file keeps Apache Kafka from starting on it.\n"
	for _, dir := range p.node.dirs {
		if dir.has(layout.ImportedMetadataName) && !dir.has(layout.KafkaMetadataName) {
			return vfs.WriteFileAtomic(vfs.OS, filepath.Join(dir.path, layout.KafkaMetadataName), dir.path, []byte(text))
		}
	}
	return nil
}

func (p *plan) keepOwner() error {
	for _, dir := range p.node.dirs {
		for _, name := range []string{layout.LockName, checkpoint.ProducerIDsName, layout.KnownDirsName, layout.SettingsName} {
			if err := dir.own(filepath.Join(dir.path, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	return nil
}

// own gives a file that root created to the owner of Kafka's files, as whom the broker will run.
func (d *directory) own(path string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	info, err := os.Stat(filepath.Join(d.path, checkpoint.MetaName))
	if err != nil {
		return err
	}
	owner := info.Sys().(*syscall.Stat_t)
	return os.Lchown(path, int(owner.Uid), int(owner.Gid))
}

func (d *directory) rename(from, to string) error {
	if err := os.Rename(filepath.Join(d.path, from), filepath.Join(d.path, to)); err != nil {
		return err
	}
	delete(d.entries, from)
	d.entries[to] = true
	return vfs.OS.SyncDir(d.path)
}
