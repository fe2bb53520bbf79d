package serde

import (
	"google.golang.org/protobuf/types/dynamicpb"

	"kaas/registry/format"
	"kaas/registry/format/protobuf/protofile"
	"kaas/registry/format/protocheck"
)

func compileProtobufChecker(b *bundle) (format.Checker, error) {
	c, err := compileProtobuf(b)
	if err != nil {
		return nil, err
	}
	return protocheck.Compile(c.file, c.declaredEntries), nil
}

func compileProtobuf(b *bundle) (*protobufCodec, error) {
	in := format.Input{Text: b.root.Schema, References: b.references, New: true, AnyNames: true}
	compiled, err := protofile.Compile(in)
	if err != nil {
		return nil, err
	}
	files, err := compiled.Runtime()
	if err != nil {
		return nil, err
	}
	c := &protobufCodec{
		ceilings:        b.ceilings,
		types:           protobufTypes{dynamicpb.NewTypes(files)},
		declaredEntries: compiled.DeclaredEntries,
		sizeBytes:       b.sizeBytes + compiled.SizeBytes,
	}
	c.file, err = files.FindFileByPath(protofile.RootName)
	return c, err
}
