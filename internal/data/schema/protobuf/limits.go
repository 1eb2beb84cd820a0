package protobuf

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/internal/walk"
)

// Limits on names. Every element repeats the name of its scope, and the compiler recurses for each part of a name.
const (
	maxName      = 500
	maxNameParts = 50
)

// Limits on one message. The compiler takes quadratic time for its oneofs, optional fields and extension ranges.
const (
	maxFields          = 5000
	maxExtensionRanges = 100
)

// checkText checks the limits that must hold before the compiler sees a text.
func checkText(text string) error {
	depth, dots := 0, 0
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case strings.HasPrefix(text[i:], "//"):
			i = skipPast(text, i+2, "\n")
		case strings.HasPrefix(text[i:], "/*"):
			i = skipPast(text, i+2, "*/")
		case c == '"' || c == '\'':
			for i++; i < len(text) && text[i] != c && text[i] != '\n'; i++ {
				if text[i] == '\\' {
					i++
				}
			}
		case c == '{' || c == '[' || c == '<':
			depth, dots = depth+1, 0
		case c == '}' || c == ']' || c == '>':
			depth = max(depth-1, 0)
		case c == ';' || c == '=' || c == ',' || c == ':':
			dots = 0
		case c == '.':
			dots++
		}
		if depth > schema.MaxSchemaDepth {
			return fmt.Errorf("%w: the schema is nested more than %d levels deep", schema.ErrTooLarge, schema.MaxSchemaDepth)
		}
		if dots > maxNameParts {
			return fmt.Errorf("%w: a name has more than %d parts", schema.ErrTooLarge, maxNameParts)
		}
	}
	return nil
}

// skipPast returns the position of the last byte of the next end, or the length of the text.
func skipPast(text string, from int, end string) int {
	if i := strings.Index(text[from:], end); i >= 0 {
		return from + i + len(end) - 1
	}
	return len(text)
}

// checkDeclarations checks the limits that must hold before a file is linked.
func checkDeclarations(p *descriptorpb.FileDescriptorProto) (err error) {
	eachMessage(p.MessageType, func(m *descriptorpb.DescriptorProto) {
		if len(m.Field) > maxFields || len(m.ExtensionRange) > maxExtensionRanges {
			err = fmt.Errorf("%w: the message %s has more than %d fields or %d extension ranges; split it",
				schema.ErrTooLarge, walk.Clip(m.GetName()), maxFields, maxExtensionRanges)
		}
	})
	longest := longestName(p.MessageType, p.EnumType)
	for _, s := range p.Service {
		longest = max(longest, len(s.GetName()))
	}
	if len(p.GetPackage())+longest > maxName {
		return fmt.Errorf("%w: the full name of a type has more than %d bytes", schema.ErrTooLarge, maxName)
	}
	return err
}

func longestName(messages []*descriptorpb.DescriptorProto, enums []*descriptorpb.EnumDescriptorProto) int {
	longest := 0
	for _, e := range enums {
		longest = max(longest, 1+len(e.GetName()))
	}
	for _, m := range messages {
		longest = max(longest, 1+len(m.GetName())+longestName(m.NestedType, m.EnumType))
	}
	return longest
}
