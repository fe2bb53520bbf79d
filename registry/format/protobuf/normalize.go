package protobuf

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/types/descriptorpb"

	"kaas/registry/format/protobuf/protofile"
)

// normalize sorts what has no meaningful order. Messages keep theirs, because a record names its
// type by position. The printer sorts the options.
func normalize(file *descriptorpb.FileDescriptorProto) {
	imports := importsOf(file)
	slices.SortStableFunc(imports, func(a, b fileImport) int { return cmp.Compare(a.name, b.name) })
	setImports(file, imports)
	sortFields(file.Extension)
	protofile.EachElement(file, func(e protofile.Element) {
		switch part := e.Interface().(type) {
		case *descriptorpb.DescriptorProto:
			sortFields(part.Field)
			sortFields(part.Extension)
			sortRanges(part.ExtensionRange)
			sortRanges(part.ReservedRange)
			slices.Sort(part.ReservedName)
		case *descriptorpb.EnumDescriptorProto:
			// The first value is the default, and the first of several aliases is the name in JSON.
			rest := part.Value[min(1, len(part.Value)):]
			slices.SortStableFunc(rest, func(a, b *descriptorpb.EnumValueDescriptorProto) int {
				return cmp.Compare(a.GetNumber(), b.GetNumber())
			})
			sortRanges(part.ReservedRange)
			slices.Sort(part.ReservedName)
		}
	})
}

// sortFields leaves a list with a group as it is, because a group also declares a message.
func sortFields(fields []*descriptorpb.FieldDescriptorProto) {
	if slices.ContainsFunc(fields, isGroup) {
		return
	}
	slices.SortStableFunc(fields, func(a, b *descriptorpb.FieldDescriptorProto) int {
		return cmp.Or(cmp.Compare(a.GetExtendee(), b.GetExtendee()), cmp.Compare(a.GetNumber(), b.GetNumber()))
	})
}

func sortRanges[R interface{ GetStart() int32 }](ranges []R) {
	slices.SortStableFunc(ranges, func(a, b R) int { return cmp.Compare(a.GetStart(), b.GetStart()) })
}

type fileImport struct {
	name string
	// modifier is "public ", "weak " or empty.
	modifier string
}

func importsOf(file *descriptorpb.FileDescriptorProto) []fileImport {
	imports := make([]fileImport, len(file.Dependency))
	for i, name := range file.Dependency {
		imports[i].name = name
	}
	mark := func(indexes []int32, modifier string) {
		for _, i := range indexes {
			if i >= 0 && int(i) < len(imports) {
				imports[i].modifier = modifier
			}
		}
	}
	mark(file.WeakDependency, "weak ")
	mark(file.PublicDependency, "public ")
	return imports
}

func setImports(file *descriptorpb.FileDescriptorProto, imports []fileImport) {
	file.Dependency, file.PublicDependency, file.WeakDependency = nil, nil, nil
	var index int32
	for _, i := range imports {
		file.Dependency = append(file.Dependency, i.name)
		switch i.modifier {
		case "public ":
			file.PublicDependency = append(file.PublicDependency, index)
		case "weak ":
			file.WeakDependency = append(file.WeakDependency, index)
		}
		index++
	}
}
