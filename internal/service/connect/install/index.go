package install

import (
	"cmp"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"
)

// The kinds of classes.
const (
	Source          = "source"
	Sink            = "sink"
	Transformation  = "transformation"
	Predicate       = "predicate"
	Converter       = "converter"
	HeaderConverter = "header_converter"
	Driver          = "driver"

	extension = "extension" // of the worker itself, such as a config provider
)

// Class is a class that Connect or JDBC can load.
type Class struct {
	Name string
	Kind string
	// Version is the version of its jar, if the jar's name or manifest has one.
	Version string
	// Jar is the path of its jar, or of its folder of class files.
	Jar string
}

// Index knows which classes a worker would have. It is safe for concurrent use.
type Index struct {
	hashes     []uint64 // of all class names, sorted; the names themselves would take many megabytes
	classes    []Class
	aliases    map[string]bool
	releases   map[string]int // the oldest Java that can load each of classes
	undeclared bool
	outdated   []outdatedTask
	called     []string // the callbacks that the worker knows
	errs       []error
}

// Scan reads the entries of a plugin.path and the jars of a class path. A missing path is empty. Like Java, it skips
// damaged jars; see Unreadable. On the class path, only service manifests tell the kinds of classes.
func Scan(pluginPath, classPath []string) (*Index, error) {
	plugins, err := locatePlugins(pluginPath)
	if err != nil {
		return nil, err
	}

	x := newIndex()
	for _, plugin := range plugins {
		x.addPlugin(plugin)
	}
	x.addClassPath(classPath)

	slices.Sort(x.hashes)
	x.hashes = slices.Clone(slices.Compact(x.hashes))

	order := func(a, b Class) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Version, b.Version))
	}
	slices.SortStableFunc(x.classes, order)
	x.classes = slices.CompactFunc(x.classes, func(a, b Class) bool { return order(a, b) == 0 })
	return x, nil
}

func newIndex() *Index { return &Index{aliases: map[string]bool{}, releases: map[string]int{}} }

// Has reports whether a class exists. It takes a full name such as a.b.C$Value, or Connect's alias of a plugin.
func (x *Index) Has(class string) bool {
	_, found := slices.BinarySearch(x.hashes, xxhash.Sum64String(class))
	return found || x.aliases[class]
}

// Classes returns the plugins and drivers, sorted by name. A class appears once for each of its kinds and versions.
func (x *Index) Classes() []Class {
	return slices.DeleteFunc(slices.Clone(x.classes), func(c Class) bool { return c.Kind == extension })
}

// Declared reports whether service manifests list every plugin, so that plugin.discovery=service_load finds them all.
func (x *Index) Declared() bool { return !x.undeclared }

// Unreadable returns an error for each file that was skipped.
func (x *Index) Unreadable() []error { return slices.Clone(x.errs) }

func (x *Index) addClassPath(entries []string) {
	for _, entry := range entries {
		l := openLoader(locate(entry))
		if x.called == nil { // the first copy of a class counts
			x.called = l.calledCallbacks()
		}
		x.add(l, l.declared())
		l.close()
	}
}

func (x *Index) addPlugin(plugin location) {
	l := openLoader(plugin)
	defer l.close()

	// A manifest of one jar says nothing about the classes of the others, so all are searched.
	classes := l.declared()
	if len(classes) == 0 && len(l.classes) > 0 {
		x.undeclared = true
	}
	for _, c := range l.discover() {
		if !slices.Contains(classes, c) {
			classes = append(classes, c)
			x.undeclared = x.undeclared || c.Kind != Driver
		}
	}
	x.outdated = append(x.outdated, l.outdatedTasks()...)
	x.add(l, classes)
}

func (x *Index) add(l *loader, classes []Class) {
	for name := range l.classes {
		x.hashes = append(x.hashes, xxhash.Sum64String(name))
	}
	for _, c := range classes {
		x.releases[c.Name] = parseClass(l.read(l.classes[c.Name])).release
	}
	x.classes = append(x.classes, classes...)
	x.errs = append(x.errs, l.errs...)

	for _, c := range classes {
		for _, alias := range c.aliases() {
			x.aliases[alias] = true
		}
	}
}

// aliasSuffixes are the endings that an alias may leave out, by kind.
var aliasSuffixes = map[string]string{
	Source: "Connector", Sink: "Connector", Converter: "Converter", HeaderConverter: "HeaderConverter",
	Transformation: "Transformation", Predicate: "Predicate",
}

func (c Class) aliases() []string {
	simple := c.Name[strings.LastIndex(c.Name, ".")+1:]
	suffix, ok := aliasSuffixes[c.Kind]
	if !ok || strings.Contains(simple, "$") {
		return nil
	}
	return []string{simple, cmp.Or(strings.TrimSuffix(simple, suffix), simple)}
}
