package protobuf

import (
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"kaas/internal/limits"
	"kaas/registry/format"
	"kaas/registry/format/protobuf/protofile"
)

const (
	// descriptorValues bounds the values in the descriptors of a schema and its references. It admits
	// more fields than their texts may have.
	descriptorValues = 2 * limits.ProtobufNodes
	// valuesPerMessage is what a message counts. It takes two bytes, and a hundred once it is decoded.
	valuesPerMessage = 4
	// sourceInfoNumber is the field of a file that has comments and positions.
	sourceInfoNumber = 9
)

var errNoDescriptor = errors.New("it is neither .proto text nor a FileDescriptorProto in base64")

// asText replaces each descriptor in the input by its text.
func asText(in format.Input) (format.Input, error) {
	d := decoder{valuesLeft: descriptorValues}
	in.References = slices.Clone(in.References)
	printedBytes := 0
	for i, r := range in.References {
		encoded, ok := decodeBase64(r.Text)
		if !ok {
			continue
		}
		// The custom options of an import have no effect, so they are left out.
		text, _, err := d.print(encoded, noEntry)
		if err != nil {
			return in, fmt.Errorf("its reference %.200q: %w", r.Name, err)
		}
		if printedBytes += len(text); printedBytes > maxPrintedBytes {
			return in, protofile.ErrTooLarge
		}
		in.References[i].Text = text
	}
	encoded, ok := decodeBase64(in.Text)
	if !ok {
		return in, nil
	}
	valuesLeft := d.valuesLeft
	text, hasUnknown, err := d.print(encoded, everyEntry)
	if err == nil && hasUnknown {
		// The custom options may be declared in the file itself, so it is first compiled without them.
		d.valuesLeft = valuesLeft
		text, err = d.printWithOptions(encoded, format.Input{Text: text, References: in.References})
	}
	in.Text = text
	return in, err
}

// decodeBase64 reports false for .proto text. Each declaration has a character that base64 lacks, and
// no descriptor begins as a comment does.
func decodeBase64(text string) ([]byte, bool) {
	text = strings.TrimSpace(text)
	if text == "" || text[0] == '/' || strings.ContainsAny(text, " ;{") {
		return nil, false
	}
	encoded, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(text, "=\r\n"))
	return encoded, err == nil
}

// decoder reads descriptors within one budget.
type decoder struct {
	// declared is nil while the custom options are not known.
	declared   *extensions
	valuesLeft int
	sawUnknown bool
}

func (d *decoder) printWithOptions(encoded []byte, plain format.Input) (string, error) {
	compiled, err := protofile.Compile(plain)
	if err != nil {
		return "", err
	}
	if d.declared, err = newExtensions(compiled); err != nil {
		return "", err
	}
	text, _, err := d.print(encoded, everyEntry)
	return text, err
}

// print also tells whether it left out fields that it does not know.
func (d *decoder) print(encoded []byte, counted entrySet) (text string, hasUnknown bool, err error) {
	encoded, err = withoutSourceInfo(encoded)
	if err != nil {
		return "", false, err
	}
	file := new(descriptorpb.FileDescriptorProto)
	d.sawUnknown = false
	if err := d.measure(encoded, file.ProtoReflect().Descriptor(), 0); err != nil {
		return "", false, err
	}
	if err := d.declared.unmarshal(encoded, file); err != nil {
		return "", false, fmt.Errorf("%w: %w", errNoDescriptor, err)
	}
	// Many a word is base64 for a field that no descriptor has.
	if len(file.ProtoReflect().GetUnknown()) == len(encoded) {
		return "", false, errNoDescriptor
	}
	text, err = printFile(file, d.declared, counted)
	return text, d.sawUnknown, err
}

func withoutSourceInfo(encoded []byte) ([]byte, error) {
	var kept []byte
	for len(encoded) > 0 {
		number, _, size := protowire.ConsumeField(encoded)
		if size < 0 {
			return nil, errNoDescriptor
		}
		if number != sourceInfoNumber {
			kept = append(kept, encoded[:size]...)
		}
		encoded = encoded[size:]
	}
	return kept, nil
}

// measure refuses a message that would be too large or too deep once it is decoded.
func (d *decoder) measure(encoded []byte, t protoreflect.MessageDescriptor, depth int) error {
	if depth > limits.ProtobufNesting {
		return protofile.ErrTooDeep
	}
	for len(encoded) > 0 {
		number, wireType, size := protowire.ConsumeField(encoded)
		if size < 0 {
			return errNoDescriptor
		}
		_, _, tagSize := protowire.ConsumeTag(encoded)
		value := encoded[tagSize:size]
		encoded = encoded[size:]
		switch wireType {
		case protowire.BytesType:
			value, _ = protowire.ConsumeBytes(value)
		case protowire.StartGroupType:
			value, _ = protowire.ConsumeGroup(number, value)
		default:
			value = nil
		}
		d.valuesLeft--
		switch field := d.declared.field(t, number); {
		case field == nil:
			d.sawUnknown = true
		case field.Message() != nil:
			d.valuesLeft -= valuesPerMessage - 1
			if err := d.measure(value, field.Message(), depth+1); err != nil {
				return err
			}
		case field.Kind() != protoreflect.StringKind && field.Kind() != protoreflect.BytesKind:
			d.valuesLeft -= len(value) // packed numbers
		}
		if d.valuesLeft < 0 {
			return protofile.ErrTooLarge
		}
	}
	return nil
}
