package state

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Dump prints all that an answer or a decision can depend on.
func (i *Image) Dump() string {
	var out strings.Builder
	for name, subject := range i.Subjects("") {
		fmt.Fprintf(&out, "subject %s, digest %x, live %d\n", name, subject.digest, len(slices.Collect(subject.Versions(false))))
		for v := range subject.Versions(true) {
			fmt.Fprintf(&out, "  %d: id %d, deleted %t, %s %s\n", v.Number, v.Schema.ID, v.Deleted, v.Schema.identity, v.Schema.fields)
		}
	}
	for _, index := range []table[*Schema]{i.byContent, i.byGUID, i.byReference} {
		for text, row := range index.rows.all() {
			for id := range row.all() {
				fmt.Fprintf(&out, "index %q %d\n", text, id)
			}
		}
	}
	for k, config := range i.configs.all() {
		fmt.Fprintf(&out, "config %s %s\n", k, encode(config))
	}
	dumpTree(&out, "context", i.contexts)
	dumpTree(&out, "mode", i.modes)
	for context, row := range i.retired.rows.all() {
		dumpTree(&out, "retired in "+context, row)
	}
	dumpTree(&out, "skip", i.skips)
	dumpTree(&out, "loss", i.losses)
	dumpTree(&out, "spellings", i.spellings)
	dumpTree(&out, "orphan", i.orphans)
	counts := i.counts
	counts.Skipped = 0
	fmt.Fprintf(&out, "floor %d, %+v, %d bytes\n", i.idFloor, counts, i.bytes)
	return out.String()
}

func dumpTree[K cmp.Ordered, V any](out *strings.Builder, name string, t tree[K, V]) {
	for k, value := range t.all() {
		fmt.Fprintf(out, "%s %#v: %v\n", name, k, value)
	}
}
