package protofile

import (
	"path"
	"slices"

	"github.com/bufbuild/protocompile"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	// These register the common imports.
	_ "google.golang.org/genproto/googleapis/rpc/code"
	_ "google.golang.org/genproto/googleapis/rpc/status"
	_ "google.golang.org/genproto/googleapis/type/calendarperiod"
	_ "google.golang.org/genproto/googleapis/type/color"
	_ "google.golang.org/genproto/googleapis/type/date"
	_ "google.golang.org/genproto/googleapis/type/datetime"
	_ "google.golang.org/genproto/googleapis/type/dayofweek"
	_ "google.golang.org/genproto/googleapis/type/decimal"
	_ "google.golang.org/genproto/googleapis/type/expr"
	_ "google.golang.org/genproto/googleapis/type/fraction"
	_ "google.golang.org/genproto/googleapis/type/interval"
	_ "google.golang.org/genproto/googleapis/type/latlng"
	_ "google.golang.org/genproto/googleapis/type/localized_text"
	_ "google.golang.org/genproto/googleapis/type/money"
	_ "google.golang.org/genproto/googleapis/type/month"
	_ "google.golang.org/genproto/googleapis/type/phone_number"
	_ "google.golang.org/genproto/googleapis/type/postaladdress"
	_ "google.golang.org/genproto/googleapis/type/quaternion"
	_ "google.golang.org/genproto/googleapis/type/timeofday"
)

// MetaImport is the file that declares the options of Confluent's clients.
const MetaImport = "confluent/meta.proto"

// confluentImport returns the text of a file that Confluent's clients and Kafka Connect import
// without a reference, or "" for any other.
func confluentImport(name string) string {
	switch name {
	case MetaImport:
		return `syntax = "proto3"; package confluent; import "google/protobuf/descriptor.proto";
		message Meta {
			string doc = 1; map<string, string> params = 2; repeated string tags = 3; repeated Rule rules = 4;
		}
		message Rule { string name = 1; string doc = 2; string expr = 3; string sql = 4; }
		extend google.protobuf.FileOptions { Meta file_meta = 1088; }
		extend google.protobuf.MessageOptions { Meta message_meta = 1088; }
		extend google.protobuf.FieldOptions { Meta field_meta = 1088; }
		extend google.protobuf.EnumOptions { Meta enum_meta = 1088; }
		extend google.protobuf.EnumValueOptions { Meta enum_value_meta = 1088; }`
	case "confluent/type/decimal.proto":
		return `syntax = "proto3"; package confluent.type;
		message Decimal { bytes value = 1; uint32 precision = 2; int32 scale = 3; }`
	case "confluent/types/decimal.proto":
		return `syntax = "proto3"; import public "confluent/type/decimal.proto";`
	case "confluent/type/variant.proto":
		return `syntax = "proto3"; package confluent.type;
		message Variant { bytes metadata = 1; bytes value = 2; }`
	}
	return ""
}

// IsGoogleImport tells whether a file is in a directory of Google's common files.
func IsGoogleImport(name string) bool {
	return slices.Contains([]string{"google/protobuf", "google/type", "google/rpc"}, path.Dir(name))
}

// googleImport returns one of Google's common files, which are linked into the program, or nil.
func googleImport(name string) protoreflect.FileDescriptor {
	standard, err := protocompile.WithStandardImports(protocompile.CompositeResolver{}).FindFileByPath(name)
	if err == nil {
		return standard.Desc
	}
	if !IsGoogleImport(name) {
		return nil
	}
	file, err := protoregistry.GlobalFiles.FindFileByPath(name)
	if err != nil {
		return nil
	}
	return file
}
