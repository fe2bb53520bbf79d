//go:build linux

package filestore

// A file can be much larger than its resources, with comments or with other programs' documents.
const (
	// A batch whose drafts have reached this part of the share writes them before it begins another.
	draftDivisor = 8

	// A resource's estimate covers linesPerResource of its file's lineSums.
	linesPerResource     = 64
	lineSumBytes         = 8
	foreignDocumentBytes = 160

	// hintedNames bounds the names of all broken files, beyond fewNames for each.
	hintedNames = 50_000
	fewNames    = 8
)

// draftsAreFull reports whether a write to the resource would need one draft too many.
func (d *disk) draftsAreFull(key resourceKey) bool {
	memory := d.options.Memory
	if memory == nil || int64(d.draftBytes) <= memory.Share.PlannedBytes()/draftDivisor {
		return false
	}
	place := d.index.places[key]
	return place != nil && d.drafts[place.path] == nil
}

// extraBytes is what the store keeps of a file beside its resources. f may be nil.
func (f *resourceFile) extraBytes() int64 {
	if f == nil || len(f.lines) <= linesPerResource {
		return 0
	}
	resources := len(f.keys())
	lines := max(len(f.lines)-resources*linesPerResource, 0)
	return int64(lines*lineSumBytes + (len(f.documents)-resources)*foreignDocumentBytes)
}

// boundFile is called before a file that was read replaces what is known of its path.
func (l *loader) boundFile(path string, file *resourceFile) {
	if len(file.keys()) == 0 { // they only serve to notice the loss of a resource
		file.lines = nil
		file.setDocuments(nil)
	}
	if l.room != nil {
		l.room.freeBytes -= file.extraBytes() - l.index.files[path].extraBytes()
	}
	names := len(file.hints.names)
	if names <= fewNames {
		return
	}
	for other, known := range l.index.files {
		if other != path {
			names += len(known.hints.names)
		}
	}
	if names > hintedNames {
		file.hints.names = nil
		file.hints.anyName = true
	}
}
