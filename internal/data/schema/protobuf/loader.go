package protobuf

import (
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/ast"
	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/options"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/internal/walk"
	"github.com/klamm/klamm/internal/data/schema/jsontree"
)

// rootName is the file name that Confluent's registry and clients give to the schema itself.
const rootName = "default"

// maxLinkCost limits the bytes of each file times the files that it sees, summed over all files. The linker searches every
// visible file for every name, once for each chain of public imports that leads to it.
const maxLinkCost = 64 * schema.MaxSchemaSize

// loader compiles a file and, on demand, its imports. It never reads from a disk or the network.
type loader struct {
	sources  map[string]string
	files    map[string]*file // nil while a file is being compiled
	symbols  *linker.Symbols
	registry *protoregistry.Files
	cost     int
}

type file struct {
	linked          linker.File
	descriptor      protoreflect.FileDescriptor // the same, but with lookups in constant time
	exported        int                         // the file itself and the chains of its public imports
	explicitEntries bool                        // its maps were given as entry messages, not as map<K, V>
}

func newLoader(imports []schema.Import) *loader {
	l := &loader{sources: map[string]string{}, files: map[string]*file{}, symbols: &linker.Symbols{}, registry: &protoregistry.Files{}}
	for _, i := range imports {
		l.sources[i.Name] = i.Text
	}
	return l
}

func (l *loader) load(name string) (*file, error) {
	if f, ok := l.files[name]; ok {
		if f == nil {
			return nil, fmt.Errorf("%q imports itself, directly or through other files; remove one import", walk.Clip(name))
		}
		return f, nil
	}
	// A client's copy of these files is ignored, because options and the JSON mapping depend on the library's.
	if d := standardFile(name); d != nil {
		return l.adopt(d)
	}
	text, ok := l.sources[name]
	if !ok {
		if text = builtInText(name); text == "" {
			return nil, fmt.Errorf("the import %q is unknown; add a reference with that name", walk.Clip(name))
		}
	}
	f, err := l.compile(name, text)
	if _, named := errors.AsType[*importError](err); err != nil && !named {
		err = &importError{name, err}
	}
	return f, err
}

// importError names the innermost import that failed.
type importError struct {
	name string
	err  error
}

func (e *importError) Error() string { return "reference " + walk.Clip(e.name) + ": " + e.err.Error() }
func (e *importError) Unwrap() error { return e.err }

// loadImports loads the imports of a file of size bytes, and returns them with the value for file.exported.
func (l *loader) loadImports(p *descriptorpb.FileDescriptorProto, size int) (deps linker.Files, exported int, err error) {
	if len(p.Dependency) > schema.MaxImports {
		return nil, 0, fmt.Errorf("%w: the schema has more than %d imports", schema.ErrTooLarge, schema.MaxImports)
	}
	exported = 1
	for i, name := range p.Dependency {
		f, err := l.load(name)
		if err != nil {
			return nil, 0, err
		}
		deps = append(deps, f.linked)
		if slices.Contains(p.PublicDependency, int32(i)) {
			exported += f.exported
		}
		if l.cost += f.exported * size; l.cost > maxLinkCost {
			return nil, 0, fmt.Errorf("%w: the schema sees too many files through its imports; use fewer public imports", schema.ErrTooLarge)
		}
	}
	return deps, exported, nil
}

func (l *loader) adopt(d protoreflect.FileDescriptor) (*file, error) {
	var deps linker.Files
	for i := range d.Imports().Len() {
		f, err := l.load(d.Imports().Get(i).Path())
		if err != nil {
			return nil, err
		}
		deps = append(deps, f.linked)
	}
	linked, err := linker.NewFile(d, deps)
	if err != nil {
		return nil, err
	}
	return l.add(&file{linked: linked, descriptor: d, exported: 1})
}

func (l *loader) add(f *file) (*file, error) {
	l.files[f.descriptor.Path()] = f
	return f, libraryError(l.registry.RegisterFile(f.descriptor))
}

func (l *loader) compile(name, text string) (*file, error) {
	l.files[name] = nil
	text = strings.TrimPrefix(text, jsontree.ByteOrderMark)
	if strings.TrimSpace(text) == "" {
		return nil, errors.New("the schema is empty")
	}
	// Every statement contains a character that base64 lacks.
	if b, err := base64.StdEncoding.DecodeString(strings.TrimSpace(text)); err == nil {
		if text, err = l.descriptorText(name, b); err != nil {
			return nil, err
		}
	}
	f, err := l.compileText(name, text)
	if at, ok := err.(reporter.ErrorWithPos); ok {
		return nil, fmt.Errorf("line %d, column %d: %w", at.GetPosition().Line, at.GetPosition().Col, libraryError(at.Unwrap()))
	}
	return f, err
}

// descriptorText prints a serialized descriptor. Compiling the text applies the same checks to both forms, and proves that
// the text that a registry stores can be parsed.
func (l *loader) descriptorText(name string, b []byte) (string, error) {
	p := &descriptorpb.FileDescriptorProto{}
	decode := proto.UnmarshalOptions{RecursionLimit: schema.MaxSchemaDepth, Resolver: &protoregistry.Types{}}
	if err := decode.Unmarshal(b, p); err != nil {
		return "", fmt.Errorf("the schema is neither .proto text nor a descriptor in base64: %w", libraryError(err))
	}
	p.Name, p.SourceCodeInfo = &name, nil
	if err := checkDeclarations(p); err != nil {
		return "", err
	}
	if _, _, err := l.loadImports(p, len(b)); err != nil {
		return "", err
	}
	d, err := protodesc.NewFile(p, l.registry)
	if err != nil {
		return "", libraryError(err)
	}
	own := &protoregistry.Files{}
	if err := own.RegisterFile(d); err != nil {
		return "", libraryError(err)
	}
	text := (&printer{types: extensionResolvers{dynamicpb.NewTypes(own), dynamicpb.NewTypes(l.registry)}, keepEntries: true}).print(d)
	return text, schema.CheckSize(text, nil)
}

func (l *loader) compileText(name, text string) (*file, error) {
	if err := checkText(text); err != nil {
		return nil, err
	}
	handler := reporter.NewHandler(nil)
	tree, err := parser.Parse(name, strings.NewReader(text), handler)
	if err != nil {
		return nil, err
	}
	entries, usesMeta := prepare(tree)
	parsed, err := parser.ResultFromAST(tree, true, handler)
	if err != nil {
		return nil, err
	}
	p := parsed.FileDescriptorProto()
	if err := checkDeclarations(p); err != nil {
		return nil, err
	}
	// Confluent's registry knows its own options without an import.
	if usesMeta && p.GetPackage() != "confluent" && !slices.Contains(p.Dependency, metaFile) {
		p.Dependency = append(p.Dependency, metaFile)
	}
	deps, exported, err := l.loadImports(p, len(text))
	if err != nil {
		return nil, err
	}
	linked, err := linker.Link(parsed, deps, l.symbols, handler)
	if err != nil {
		return nil, err
	}
	if _, err := options.InterpretOptions(linked, handler); err != nil {
		return nil, err
	}
	if err := linked.ValidateOptions(handler, l.symbols); err != nil {
		return nil, err
	}
	eachMessage(p.MessageType, func(m *descriptorpb.DescriptorProto) {
		if entries[parsed.MessageNode(m)] {
			m.Options = &descriptorpb.MessageOptions{MapEntry: proto.Bool(true)}
		}
	})
	d, err := protodesc.NewFile(p, l.registry)
	if err != nil {
		return nil, libraryError(err)
	}
	linked.RemoveAST()
	return l.add(&file{linked: linked, descriptor: d, exported: exported, explicitEntries: len(entries) > 0})
}

// prepare removes "option map_entry = true", which Confluent's Java client writes and compilers refuse, and returns the
// messages that had it. It also reports whether the file uses one of Confluent's options.
func prepare(tree *ast.FileNode) (entries map[ast.Node]bool, usesMeta bool) {
	entries = map[ast.Node]bool{}
	_ = ast.Walk(tree, &ast.SimpleVisitor{
		DoVisitMessageNode: func(m *ast.MessageNode) error {
			m.Decls = slices.DeleteFunc(m.Decls, func(e ast.MessageElement) bool {
				o, ok := e.(*ast.OptionNode)
				if !ok || len(o.Name.Parts) != 1 || o.Name.Parts[0].Value() != "map_entry" || o.Val.Value() != ast.Identifier("true") {
					return false
				}
				entries[m] = true
				return true
			})
			return nil
		},
		DoVisitFieldReferenceNode: func(r *ast.FieldReferenceNode) error {
			name := strings.TrimPrefix(string(r.Name.AsIdentifier()), ".")
			usesMeta = usesMeta || strings.HasPrefix(name, "confluent.") && strings.HasSuffix(name, "_meta")
			return nil
		},
	})
	return entries, usesMeta
}

func eachMessage(messages []*descriptorpb.DescriptorProto, visit func(*descriptorpb.DescriptorProto)) {
	for _, m := range messages {
		visit(m)
		eachMessage(m.NestedType, visit)
	}
}

// libraryError shortens an error of the Protobuf libraries, and removes their prefix, whose space varies on purpose.
func libraryError(err error) error {
	if err == nil {
		return nil
	}
	const size = 500
	text := strings.NewReplacer("proto:\u00a0", "", "proto: ", "").Replace(err.Error())
	if len(text) > size {
		text = strings.ToValidUTF8(text[:size], "") + "..."
	}
	return errors.New(text)
}
