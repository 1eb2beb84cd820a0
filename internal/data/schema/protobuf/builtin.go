package protobuf

import (
	"embed"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/apipb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"
	"google.golang.org/protobuf/types/known/sourcecontextpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/typepb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

const metaFile = "confluent/meta.proto"

// builtIn declares the types that Confluent's clients use without a reference, with the same names and numbers.
//
//go:embed builtin
var builtIn embed.FS

// IsBuiltIn reports whether a schema may import a file without a reference to it.
func IsBuiltIn(path string) bool { return standardFile(path) != nil || builtInText(path) != "" }

func builtInText(path string) string {
	b, _ := builtIn.ReadFile("builtin/" + path) // empty if there is none
	return string(b)
}

func standardFiles() []protoreflect.FileDescriptor {
	return []protoreflect.FileDescriptor{
		anypb.File_google_protobuf_any_proto,
		apipb.File_google_protobuf_api_proto,
		descriptorpb.File_google_protobuf_descriptor_proto,
		durationpb.File_google_protobuf_duration_proto,
		emptypb.File_google_protobuf_empty_proto,
		fieldmaskpb.File_google_protobuf_field_mask_proto,
		sourcecontextpb.File_google_protobuf_source_context_proto,
		structpb.File_google_protobuf_struct_proto,
		timestamppb.File_google_protobuf_timestamp_proto,
		typepb.File_google_protobuf_type_proto,
		wrapperspb.File_google_protobuf_wrappers_proto,
	}
}

func standardFile(path string) protoreflect.FileDescriptor {
	for _, f := range standardFiles() {
		if f.Path() == path {
			return f
		}
	}
	return nil
}
