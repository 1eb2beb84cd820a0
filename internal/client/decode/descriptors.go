package decode

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/protobuf"
)

const (
	maxDescriptorBytes = 16 << 20
	makeDescriptors    = "protoc --include_imports --descriptor_set_out=FILE, or buf build -o FILE, writes such a file"
)

// Descriptors are the Protobuf messages of a FileDescriptorSet. It is safe for concurrent use.
type Descriptors struct {
	// files has for each message the function that compiles its file, once.
	files map[string]func() (*protobuf.Schema, error)
}

// ReadDescriptors reads a FileDescriptorSet from a file.
func ReadDescriptors(path string) (*Descriptors, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, failure.Input(err, "could not read the descriptors")
	}
	defer file.Close()

	data, err := io.ReadAll(io.LimitReader(file, maxDescriptorBytes+1))
	if err != nil {
		return nil, failure.Input(err, "could not read the descriptors")
	}

	d, err := parseDescriptors(data)
	if err != nil {
		f := failure.Input(err, "%s is not a set of Protobuf descriptors", path)
		f.Try = makeDescriptors
		return nil, f
	}
	return d, nil
}

func parseDescriptors(data []byte) (*Descriptors, error) {
	if len(data) > maxDescriptorBytes {
		return nil, errors.New("it is larger than 16 MiB")
	}

	var set descriptorpb.FileDescriptorSet
	if proto.Unmarshal(data, &set) != nil {
		return nil, errors.New("it is not a FileDescriptorSet in Protobuf's binary format")
	}

	byPath := map[string]*descriptorpb.FileDescriptorProto{}
	for _, file := range set.File {
		byPath[file.GetName()] = file
	}

	d := &Descriptors{files: map[string]func() (*protobuf.Schema, error){}}
	for _, file := range set.File {
		if !protobuf.IsBuiltIn(file.GetName()) {
			compileOnce := sync.OnceValues(func() (*protobuf.Schema, error) { return compile(file, byPath) })
			d.add(file.GetPackage(), file.MessageType, compileOnce)
		}
	}
	if len(d.files) == 0 {
		return nil, errors.New("it has no message")
	}
	return d, nil
}

func (d *Descriptors) add(scope string, messages []*descriptorpb.DescriptorProto, file func() (*protobuf.Schema, error)) {
	for _, m := range messages {
		if !m.GetOptions().GetMapEntry() {
			name := strings.TrimPrefix(scope+"."+m.GetName(), ".")
			d.files[name] = file
			d.add(name, m.NestedType, file)
		}
	}
}

// compile compiles a file with those that it imports, directly or not.
func compile(file *descriptorpb.FileDescriptorProto, byPath map[string]*descriptorpb.FileDescriptorProto) (*protobuf.Schema,
	error) {
	var imports []schema.Import
	seen := map[string]bool{}
	for pending := slices.Clone(file.Dependency); len(pending) > 0; pending = pending[1:] {
		path := pending[0]
		if seen[path] || protobuf.IsBuiltIn(path) {
			continue
		}
		seen[path] = true

		imported := byPath[path]
		if imported == nil {
			return nil, fmt.Errorf("the descriptors lack %s, which is imported; %s", path, makeDescriptors)
		}
		imports = append(imports, schema.Import{Name: path, Text: serialized(imported)})
		pending = append(pending, imported.Dependency...)
	}

	return protobuf.Parse(serialized(file), imports)
}

func serialized(file *descriptorpb.FileDescriptorProto) string {
	data, _ := proto.Marshal(file) // it has been parsed
	return base64.StdEncoding.EncodeToString(data)
}

// Messages returns the full names of the messages, in order. d may be nil.
func (d *Descriptors) Messages() []string {
	if d == nil {
		return nil
	}

	return slices.Sorted(maps.Keys(d.files))
}

func (d *Descriptors) format(name string) (Func, error) {
	if d == nil {
		return nil, errors.New("without a registry, Protobuf needs a file with descriptors; " + makeDescriptors)
	}

	file := d.files[name]
	if file == nil {
		known := d.Messages()
		return nil, fmt.Errorf("the descriptors have no message %.100q; the first of them are %s",
			name, strings.Join(known[:min(len(known), 5)], ", "))
	}

	compiled, err := file()
	if err != nil {
		return nil, err
	}
	message, err := compiled.Message(name)
	if err != nil {
		return nil, err
	}

	indexes := compiled.AppendIndexes(nil, message)
	return func(_ *kgo.Record, data []byte) ([]byte, error) {
		return compiled.AppendJSON(nil, slices.Concat(indexes, data))
	}, nil
}
