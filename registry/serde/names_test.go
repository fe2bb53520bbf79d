package serde

import (
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"kaas/registry/format"
)

func TestRecordsOfSchemasWithLaxNames(t *testing.T) {
	t.Parallel()
	imported := format.Reference{Name: "kind.proto", Text: `syntax = "proto3"; package 2025; enum Kind { NOT-SET = 0; 1ST = 1; }`}
	c := converterOf(t, sr.TypeProtobuf, `syntax = "proto3"; package shop-db.public; import "kind.proto"; `+importAny+`
		message 2_rows { string first-name = 1; 2025.Kind kind = 2; map<string, int32> 2-m = 3; google.protobuf.Any any = 4; }`,
		imported)

	const json = `{"first-name":"a","kind":"1ST","2-m":{"k":1}}`
	row := delimited(1, "a") + "\x10\x01" + delimited(3, "\x0a\x01k\x10\x01")
	if got := c.shows("\x00"+row, json).MessageType; got != "shop-db.public.2_rows" {
		t.Errorf("the type is %s", got)
	}
	c.stores(json, "\x00"+row)

	// An Any takes the library's path instead of the shortcuts.
	const url = "x/shop-db.public.2_rows"
	const outer = `{"first-name":"","kind":"NOT-SET","2-m":{},"any":{"@type":"` + url + `",`
	wrapped := "\x00" + delimited(4, delimited(1, url)+delimited(2, row))
	c.shows(wrapped, outer+json[1:]+"}")
	c.stores(outer+json[1:]+"}", wrapped)

	c = converterOf(t, sr.TypeAvro, `{"type":"record","name":"2_rows","namespace":"shop-db","fields":[{"name":"a b","type":"int"}]}`)
	c.shows("\x02", `{"a b":1}`)
	c.stores(`{"a b":1}`, "\x02")
}
