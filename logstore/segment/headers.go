package segment

import (
	"kaas/codec/batch"
	"kaas/internal/vfs"
	"kaas/logstore/logfile"
)

// EachHeader calls visit with the header of each batch, until it returns false. A header is valid during the call.
// With noWait the slice must be Resident, and the error may be logfile.ErrWouldBlock.
func (s *Slice) EachHeader(noWait bool, visit func(header batch.View) bool) error {
	var err error
	fault := vfs.ReadMapped(func() { err = s.eachHeader(noWait, visit) })
	if fault != nil {
		err = fault
	}
	switch {
	case err == nil || s.segment == nil && s.block == nil || err == logfile.ErrWouldBlock:
		return err
	case s.block != nil:
		return blockError(err)
	case fault != nil:
		s.segment.ReadFailed()
	}
	return headerError(s.segment, s.Offset, err)
}

func (s *Slice) eachHeader(noWait bool, visit func(header batch.View) bool) error {
	goOn := true
	inFile := func(header batch.View) bool {
		goOn = visit(header)
		return goOn
	}
	err := logfile.EachHeader(s.FD, s.Offset, s.fileBytes(), s.Mem, s.VisibleEnd, noWait, inFile)
	if err != nil || !goOn {
		return err
	}
	buffered := s.Buffered()
	return logfile.EachHeader(-1, 0, len(buffered), buffered, s.VisibleEnd, noWait, visit)
}

// Cut leaves the bytes between two batch boundaries, which are counted from the start of the slice.
func (s *Slice) Cut(from, to int) {
	s.more = s.more || to < s.Len
	s.Offset, s.Len = s.Offset+int64(from), to-from
	if s.Mem != nil {
		from, to = min(from, len(s.Mem)), min(to, len(s.Mem)) // it lacks the buffered bytes
		s.Mem = s.Mem[from:to:to]
	}
}
