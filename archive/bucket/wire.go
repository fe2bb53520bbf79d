package bucket

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"unsafe"

	"kaas/internal/crc32c"
)

const (
	formatVersion = 1
	sealFormat    = "kaas-bucket %d %08x\n"
)

// seal puts a line with the format and a checksum before the body of a claim or a manifest.
func seal(body []byte) []byte {
	return append(fmt.Appendf(nil, sealFormat, formatVersion, crc32c.Sum(body)), body...)
}

var errFormat = errors.New("unknown format")

func unseal(content []byte) ([]byte, error) {
	head, body, _ := bytes.Cut(content, []byte("\n"))
	var version int
	var sum uint32
	if _, err := fmt.Sscanf(string(head[:min(len(head), 64)]), "kaas-bucket %d %x", &version, &sum); err == nil && version != formatVersion {
		return nil, errorf(errFormat, "it has format %d, and this kaas reads format %d; use the release that wrote it", version, formatVersion)
	}
	if string(head)+"\n" != fmt.Sprintf(sealFormat, formatVersion, crc32c.Sum(body)) {
		return nil, errors.New("its checksum is wrong")
	}
	return body, nil
}

// wire writes values if w is set, and reads them otherwise, so that one function defines both directions
// of a record. When it writes, it changes no value. After an error it reads nothing more.
type wire struct {
	w *bufio.Writer // keeps its first error for Flush
	r *bufio.Reader
	// budgetBytes is what reading may still allocate.
	budgetBytes int64
	err         error
}

func (w *wire) reading() bool { return w.w == nil }

func (w *wire) failf(format string, args ...any) {
	if w.err == nil {
		w.err = fmt.Errorf(format, args...)
	}
}

func (w *wire) spend(sizeBytes uintptr) {
	if w.budgetBytes -= int64(sizeBytes); w.budgetBytes < 0 {
		w.failf("it is too large")
	}
}

type integer interface {
	~int | ~int32 | ~int64 | ~uint8 | ~uint32 | ~uint64
}

// number is a zigzag varint.
func number[T integer](w *wire, v *T) {
	if !w.reading() {
		_, _ = w.w.Write(binary.AppendVarint(w.w.AvailableBuffer(), int64(*v)))
	} else if w.err == nil {
		var n int64
		n, w.err = binary.ReadVarint(w.r)
		if *v = T(n); int64(*v) != n {
			w.failf("the number %d is out of range", n)
		}
	}
}

// count writes n, or reads a number from 0 to most.
func (w *wire) count(n, most int) int {
	if number(w, &n); w.reading() && (n < 0 || n > most) {
		w.failf("it has a count of %d where at most %d are possible", n, most)
	}
	if w.err != nil {
		return 0
	}
	return n
}

func (w *wire) flag(v *bool) {
	n := 0
	if *v {
		n = 1
	}
	if n = w.count(n, 1); w.reading() {
		*v = n == 1
	}
}

func (w *wire) fixed(b []byte) {
	if !w.reading() {
		_, _ = w.w.Write(b)
	} else if w.err == nil {
		_, w.err = io.ReadFull(w.r, b)
	}
}

func (w *wire) bytes(v *[]byte, most int) {
	n := w.count(len(*v), most)
	if !w.reading() {
		w.fixed(*v)
		return
	}
	w.spend(uintptr(n))
	for *v = nil; len(*v) < n && w.err == nil; { // grows with the content, not with the announced size
		at := len(*v)
		step := min(n-at, max(at, 64<<10))
		*v = slices.Grow(*v, step)[:at+step]
		w.fixed((*v)[at:])
	}
}

func (w *wire) text(v *string, most int) {
	b := []byte(*v)
	if w.bytes(&b, most); w.reading() {
		*v = string(b)
	}
}

// items writes a list, or reads one and appends it to *v.
func items[T any](w *wire, v *[]T, item func(*T)) {
	n := w.count(len(*v), int(w.budgetBytes))
	for i := 0; i < n && w.err == nil; i++ {
		if w.reading() {
			var zero T
			w.spend(unsafe.Sizeof(zero))
			*v = append(*v, zero)
			item(&(*v)[len(*v)-1])
		} else {
			item(&(*v)[i])
		}
	}
}

// The steps of an edit script. Each follows a count of old items to keep and a count to drop.
const (
	stepEnd = iota
	stepInsert
	stepChange // of the next old item
)

// sortedList describes a list that is stored as the changes to its previous version.
type sortedList[T any] struct {
	compare func(a, b T) int
	equal   func(a, b T) bool
	// item writes or reads *v as the changes to old, which is the zero value for a new item.
	item      func(w *wire, old T, v *T)
	itemBytes uintptr
}

func (l sortedList[T]) edit(w *wire, old []T, v *[]T) {
	if w.reading() {
		*v = l.read(w, old)
	} else {
		l.write(w, old, *v)
	}
}

func (l sortedList[T]) write(w *wire, old, list []T) {
	var zero T
	keep, drop := 0, 0
	step := func(kind int) {
		for _, n := range []int{keep, drop, kind} {
			w.count(n, 0)
		}
		keep, drop = 0, 0
	}
	for i, v := range list {
		for len(old) > 0 && l.compare(old[0], v) < 0 {
			old, drop = old[1:], drop+1
		}
		switch {
		case len(old) == 0 || l.compare(old[0], v) > 0:
			step(stepInsert)
			l.item(w, zero, &list[i])
			continue
		case drop == 0 && l.equal(old[0], v):
			keep++
		default:
			step(stepChange)
			l.item(w, old[0], &list[i])
		}
		old = old[1:]
	}
	drop += len(old)
	step(stepEnd)
}

func (l sortedList[T]) read(w *wire, whole []T) (list []T) {
	for old := whole; w.err == nil; {
		keep := w.count(0, len(old))
		drop := w.count(0, len(old)-keep)
		kind := w.count(0, stepChange)
		if kind == stepEnd && keep == len(whole) && list == nil {
			return whole
		}
		list, old = append(list, old[:keep]...), old[keep+drop:]
		var before, v T
		switch {
		case kind == stepEnd && len(old) == 0:
			return l.ascending(w, list)
		case kind == stepInsert:
			w.spend(l.itemBytes)
		case kind == stepChange && len(old) > 0:
			before, old = old[0], old[1:]
		default:
			w.failf("it does not fit the manifest before it")
		}
		l.item(w, before, &v)
		list = append(list, v)
	}
	return nil
}

func (l sortedList[T]) ascending(w *wire, list []T) []T {
	for i := 1; i < len(list) && w.err == nil; i++ {
		if l.compare(list[i-1], list[i]) >= 0 {
			w.failf("a name or an offset is repeated or out of order")
		}
	}
	return list
}
