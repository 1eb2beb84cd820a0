package install

import (
	"archive/zip"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const (
	servicesDir   = "META-INF/services/"
	maxEntryBytes = 4 << 20
	// smallJar is the number of entries up to which every class of a jar is read.
	smallJar = 500
)

// serviceKinds maps the types that plugins implement to their kinds.
var serviceKinds = map[string]string{
	"org.apache.kafka.connect.source.SourceConnector":          Source,
	"org.apache.kafka.connect.sink.SinkConnector":              Sink,
	"org.apache.kafka.connect.transforms.Transformation":       Transformation,
	"org.apache.kafka.connect.transforms.predicates.Predicate": Predicate,
	"org.apache.kafka.connect.storage.Converter":               Converter,
	"org.apache.kafka.connect.storage.HeaderConverter":         HeaderConverter,
	"org.apache.kafka.common.config.provider.ConfigProvider":   extension,
	"org.apache.kafka.connect.rest.ConnectRestExtension":       extension,

	"org.apache.kafka.connect.connector.policy.ConnectorClientConfigOverridePolicy": extension,

	"java.sql.Driver": Driver,
}

// loader has the open jars of one location.
type loader struct {
	classes  map[string]resource
	services map[string][]resource // by kind
	headers  map[string]header
	archives []*zip.ReadCloser
	buffer   bytes.Buffer
	errs     []error
}

// resource is a file in a jar or in a folder of classes.
type resource struct {
	jar  *jar
	open func() (io.ReadCloser, error)
}

type jar struct {
	path     string
	entries  int
	manifest *resource
}

// header is what a class and its ancestors say about it.
type header struct {
	concrete  bool
	kinds     []string
	task      string // sourceTask, sinkTask or empty
	callbacks []string
}

func openLoader(from location) *loader {
	l := &loader{
		classes:  map[string]resource{},
		services: map[string][]resource{},
		headers:  map[string]header{},
		errs:     from.errs,
	}

	for _, path := range from.jars {
		archive, err := zip.OpenReader(path)
		if err != nil {
			l.errs = append(l.errs, fmt.Errorf("%s is damaged or unreadable: %w", path, err))
			continue
		}
		l.archives = append(l.archives, archive)

		j := &jar{path: path, entries: len(archive.File)}
		for _, entry := range archive.File {
			l.add(entry.Name, resource{jar: j, open: entry.Open})
		}
	}

	folder := &jar{path: from.root}
	for _, path := range from.loose {
		name, _ := filepath.Rel(from.root, path) // it is below the root
		open := func() (io.ReadCloser, error) { return os.Open(path) }
		l.add(filepath.ToSlash(name), resource{jar: folder, open: open})
	}
	return l
}

func (l *loader) close() {
	for _, archive := range l.archives {
		archive.Close()
	}
}

func (l *loader) add(name string, r resource) {
	if class, ok := strings.CutSuffix(name, ".class"); ok && !strings.HasPrefix(name, "META-INF/") {
		l.classes[strings.ReplaceAll(class, "/", ".")] = r
	} else if service, ok := strings.CutPrefix(name, servicesDir); ok && serviceKinds[service] != "" {
		l.services[serviceKinds[service]] = append(l.services[serviceKinds[service]], r)
	} else if name == "META-INF/MANIFEST.MF" {
		r.jar.manifest = new(r)
	}
}

// declared returns the classes that service manifests name, and that exist.
func (l *loader) declared() (classes []Class) {
	for _, kind := range slices.Sorted(maps.Keys(l.services)) {
		var names []string
		for _, manifest := range l.services[kind] {
			for line := range strings.Lines(strings.ReplaceAll(string(l.read(manifest)), "\r", "\n")) {
				name, _, _ := strings.Cut(line, "#")
				names = append(names, strings.TrimSpace(name))
			}
		}

		slices.Sort(names)
		for _, name := range slices.Compact(names) {
			if _, ok := l.classes[name]; ok {
				classes = append(classes, l.describe(name, kind))
			}
		}
	}
	return classes
}

// discover returns the classes that implement a service. Large jars are mostly libraries, and unpacking them would
// take seconds, so it reads only their classes with a likely name.
func (l *loader) discover() (classes []Class) {
	hints := []string{
		"kafka", "connect.", "Task", "Connector", "Converter", "Transform", "transforms.", "smt", "predicates.",
	}

	for _, name := range slices.Sorted(maps.Keys(l.classes)) {
		likely := slices.ContainsFunc(hints, func(hint string) bool { return strings.Contains(name, hint) })
		if isKafkas(name) || !likely && l.classes[name].jar.entries > smallJar {
			continue
		}

		if h := l.header(name); h.concrete {
			for _, kind := range h.kinds {
				classes = append(classes, l.describe(name, kind))
			}
		}
	}
	return classes
}

func (l *loader) header(name string) header {
	if kind, ok := serviceKinds[name]; ok {
		return header{kinds: []string{kind}}
	}
	if name == sourceTask || name == sinkTask {
		return header{task: name}
	}
	if h, ok := l.headers[name]; ok {
		return h
	}
	r, ok := l.classes[name]
	if !ok {
		return header{kinds: kindsInWorker(name)}
	}

	l.headers[name] = header{} // ends a cycle
	class := parseClass(l.read(r))

	h := header{concrete: class.concrete, callbacks: callbacksIn(class)}
	for _, parent := range class.parents {
		inherited := l.header(strings.ReplaceAll(parent, "/", "."))
		h.kinds = union(h.kinds, inherited.kinds)
		h.callbacks = union(h.callbacks, inherited.callbacks)
		h.task = cmp.Or(h.task, inherited.task)
	}
	l.headers[name] = h
	return h
}

func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(append(a, b...))))
}

func (l *loader) describe(name, kind string) Class {
	j := l.classes[name].jar
	c := Class{Name: strings.Clone(name), Kind: kind, Jar: j.path}

	_, c.Version = splitFileName(j.path)
	if c.Version == "" && j.manifest != nil {
		_, rest, _ := bytes.Cut(l.read(*j.manifest), []byte("Implementation-Version:"))
		line, _, _ := bytes.Cut(rest, []byte("\n"))
		c.Version = string(bytes.TrimSpace(line))
	}
	return c
}

// read returns the start of a file. The bytes are valid until the next call.
func (l *loader) read(r resource) []byte {
	l.buffer.Reset()
	content, err := r.open()
	if err == nil {
		_, err = l.buffer.ReadFrom(io.LimitReader(content, maxEntryBytes))
		content.Close()
	}

	if err != nil {
		l.errs = append(l.errs, fmt.Errorf("%s is damaged or unreadable: %w", r.jar.path, err))
	}
	return l.buffer.Bytes()
}

// kindsInWorker returns the kinds of the worker's own plugins, such as JsonConverter, which others extend.
func kindsInWorker(class string) []string {
	name, ok := strings.CutPrefix(class, "org.apache.kafka.connect.")
	switch {
	case !ok:
	case strings.HasPrefix(name, "transforms.predicates."):
		return []string{Predicate}
	case strings.HasPrefix(name, "transforms.") && strings.Count(name, ".") == 1:
		return []string{Transformation}
	case strings.HasSuffix(name, "HeaderConverter"):
		return []string{HeaderConverter}
	case strings.HasSuffix(name, "Converter"):
		return []string{Converter, HeaderConverter}
	case strings.HasSuffix(name, "SourceConnector"):
		return []string{Source}
	case strings.HasSuffix(name, "SinkConnector"):
		return []string{Sink}
	}
	return nil
}

// isKafkas reports whether a class is part of Kafka, of which many plugins carry a copy.
func isKafkas(class string) bool { return strings.HasPrefix(class, "org.apache.kafka.") }
