package protobuf

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"kaas/internal/limits"
	"kaas/registry/format/protobuf/protofile"
)

// maxPrintedBytes bounds a printed file. Full names and indentation make it larger than its source.
const maxPrintedBytes = 4 * limits.RegistrySchemaBytes

// printer writes a descriptor as .proto text. The descriptor may come straight from a client, so the
// printer checks each name that it writes, and leaves all other checks to the compiler.
//
// The output is the identity of a schema, from which its GUID is computed. Do not change it.
type printer struct {
	out      strings.Builder
	declared *extensions
	counted  entrySet
	syntax   string
	depth    int
	// err is the first error. Nothing is written after it.
	err error
}

func printFile(file *descriptorpb.FileDescriptorProto, declared *extensions, counted entrySet) (string, error) {
	p := &printer{declared: declared, counted: counted, syntax: file.GetSyntax()}
	p.syntax = cmp.Or(p.syntax, "proto2")
	if p.syntax == "editions" {
		p.line("edition = ", quote(strings.TrimPrefix(file.GetEdition().String(), "EDITION_")), ";")
	} else {
		p.line("syntax = ", quote(p.syntax), ";")
	}
	scope := protoreflect.FullName(file.GetPackage())
	if scope != "" {
		p.line("package ", p.typeName(file.GetPackage()), ";")
	}
	for i, imported := range importsOf(file) {
		if i == 0 {
			p.line()
		}
		p.line("import ", imported.modifier, quote(imported.name), ";")
	}
	for i, option := range p.options(scope, file.Options) {
		if i == 0 {
			p.line()
		}
		p.line("option ", option, ";")
	}
	p.newBlock(scope, &descriptorpb.DescriptorProto{NestedType: file.MessageType, Extension: file.Extension}).print()
	for _, enum := range file.EnumType {
		p.enum(scope, enum)
	}
	for _, service := range file.Service {
		p.service(scope, service)
	}
	return strings.Clone(p.out.String()), p.err
}

func (p *printer) fail(err error) {
	if p.err == nil {
		p.err = err
	}
}

func (p *printer) line(parts ...string) {
	if p.out.Len() > maxPrintedBytes {
		p.fail(protofile.ErrTooLarge)
	}
	if p.err != nil {
		return
	}
	for range p.depth {
		p.out.WriteString("  ")
	}
	for _, part := range parts {
		p.out.WriteString(part)
	}
	p.out.WriteByte('\n')
}

// open begins a declaration with a body.
func (p *printer) open(parts ...string) {
	if p.depth == 0 {
		p.line()
	}
	p.line(append(parts, " {")...)
	p.depth++
}

func (p *printer) close() {
	p.depth--
	p.line("}")
}

func (p *printer) name(name string) string {
	if !protofile.IsName(name) {
		p.fail(fmt.Errorf("the descriptor has the invalid name %.200q", name))
	}
	return name
}

func (p *printer) typeName(name string) string {
	if len(name) > limits.SchemaNameBytes+len(".") {
		p.fail(protofile.ErrLongName)
	}
	for part := range strings.SplitSeq(strings.TrimPrefix(name, "."), ".") {
		if !protofile.IsName(part) {
			p.fail(fmt.Errorf("the descriptor has the invalid name %.200q", name))
		}
	}
	return name
}

func (p *printer) optionLines(scope protoreflect.FullName, options proto.Message) {
	for _, option := range p.options(scope, options) {
		p.line("option ", option, ";")
	}
}

func inBrackets(options []string) string {
	if len(options) == 0 {
		return ""
	}
	return " [" + strings.Join(options, ", ") + "]"
}

func number(n int32) string { return strconv.Itoa(int(n)) }

// numberRange takes the last number of the range, and the one that "max" stands for.
func numberRange(first, last, highest int32) string {
	switch last {
	case first:
		return number(first)
	case highest:
		return number(first) + " to max"
	}
	return number(first) + " to " + number(last)
}

// messageBody prints what is between the braces of a message or a group.
func (p *printer) messageBody(scope protoreflect.FullName, message *descriptorpb.DescriptorProto) {
	name := scope.Append(protoreflect.Name(message.GetName()))
	if len(name) > limits.SchemaNameBytes+len(".") {
		p.fail(protofile.ErrLongName)
	}
	if p.err != nil {
		return
	}
	p.optionLines(scope, message.Options)
	highest := int32(protowire.MaxValidNumber)
	if message.GetOptions().GetMessageSetWireFormat() {
		highest = math.MaxInt32 - 1
	}
	var reserved []string
	for _, r := range message.ReservedRange {
		reserved = append(reserved, numberRange(r.GetStart(), r.GetEnd()-1, highest))
	}
	p.reserved(reserved, message.ReservedName)
	p.newBlock(name, message).print()
	for _, enum := range message.EnumType {
		p.enum(name, enum)
	}
	for _, r := range message.ExtensionRange {
		options := inBrackets(p.options(name, r.Options))
		p.line("extensions ", numberRange(r.GetStart(), r.GetEnd()-1, highest), options, ";")
	}
}

func (p *printer) reserved(ranges, names []string) {
	if len(ranges) > 0 {
		p.line("reserved ", strings.Join(ranges, ", "), ";")
	}
	var written []string
	for _, name := range names {
		if p.syntax == "editions" {
			written = append(written, p.name(name))
		} else {
			written = append(written, quote(name))
		}
	}
	if len(written) > 0 {
		p.line("reserved ", strings.Join(written, ", "), ";")
	}
}

func (p *printer) enum(scope protoreflect.FullName, enum *descriptorpb.EnumDescriptorProto) {
	p.open("enum ", p.name(enum.GetName()))
	p.optionLines(scope, enum.Options)
	var reserved []string
	for _, r := range enum.ReservedRange {
		reserved = append(reserved, numberRange(r.GetStart(), r.GetEnd(), math.MaxInt32))
	}
	p.reserved(reserved, enum.ReservedName)
	for _, value := range enum.Value {
		options := inBrackets(p.options(scope, value.Options))
		p.line(p.name(value.GetName()), " = ", number(value.GetNumber()), options, ";")
	}
	p.close()
}

func (p *printer) service(scope protoreflect.FullName, service *descriptorpb.ServiceDescriptorProto) {
	argument := func(streams bool, name string) string {
		if streams {
			return "(stream " + p.typeName(name) + ")"
		}
		return "(" + p.typeName(name) + ")"
	}
	p.open("service ", p.name(service.GetName()))
	p.optionLines(scope, service.Options)
	for _, method := range service.Method {
		head := "rpc " + p.name(method.GetName()) + argument(method.GetClientStreaming(), method.GetInputType()) +
			" returns " + argument(method.GetServerStreaming(), method.GetOutputType())
		if len(p.options(scope, method.Options)) == 0 {
			p.line(head, ";")
			continue
		}
		p.open(head)
		p.optionLines(scope, method.Options)
		p.close()
	}
	p.close()
}
