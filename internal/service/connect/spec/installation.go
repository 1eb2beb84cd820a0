package spec

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/service/connect/install"
)

// The worker's keys for Java.
const (
	// KeyJavaListener has the address of the REST port of Java's worker.
	KeyJavaListener = "java.listener"
	// KeyPluginsDir has the directory of the plugins that were added.
	KeyPluginsDir = "plugins.dir"

	keyJavaOptions = "java.options"
	keyPluginPath  = "plugin.path"
)

func javaKeys() []connect.Key {
	return []connect.Key{
		{Name: keyPluginPath, Type: connect.KeyList, Doc: "Directories with Java plugins, besides those that were added."},
		{
			Name: KeyPluginsDir,
			Doc:  "The directory of klamm connect plugins add. By default KLAMM_PLUGINS, or else the user's.",
		},
		{Name: "plugin.discovery", Doc: "How Java's worker finds its plugins. By default, the fastest way that finds them all."},
		{Name: keyJavaOptions, Doc: "Options for the JVM of Java's worker, separated by spaces, such as -Xmx1g."},
		{
			Name: KeyJavaListener, Validate: checkJavaListener,
			Doc: "The IP address and port on which Java's worker listens for the others. " +
				"By default, a free port of the address from which this machine reaches the brokers.",
		},
	}
}

func checkJavaListener(address string) error {
	if _, err := netip.ParseAddrPort(address); err != nil {
		return errors.New("expected one IP address with a port, such as 0.0.0.0:8084")
	}

	return nil
}

// Installation is what this machine has for Java's worker.
type Installation struct {
	// PluginPath has the directories with plugins, and ClassPath the jars of the worker and of libraries.
	PluginPath, ClassPath []string
	// Index knows the classes in both.
	Index *install.Index
	// NoWorker says why ClassPath lacks Apache's worker, or is nil.
	NoWorker error

	stamp string
}

// IsEmpty reports whether the machine has nothing for Java.
func (i *Installation) IsEmpty() bool { return len(i.PluginPath)+len(i.ClassPath) == 0 }

// installations caches the last scan.
type installations struct {
	mu   sync.Mutex // guards last
	last *Installation
}

// Installation returns the Java plugins of this machine. It returns the same pointer until one of their files changes.
func (w *Worker) Installation() (*Installation, error) {
	w.installed.mu.Lock()
	defer w.installed.mu.Unlock()

	home := w.pluginHome()
	libraries, err := home.Libraries()
	if err != nil {
		return nil, err
	}

	found := &Installation{}
	found.ClassPath, found.NoWorker = home.Worker()
	if kafkaHome := w.getenv("KAFKA_HOME"); errors.Is(found.NoWorker, install.ErrNoWorker) && kafkaHome != "" {
		if jars, err := install.WorkerIn(kafkaHome); err == nil {
			found.ClassPath, found.NoWorker = jars, nil
		}
	}
	found.ClassPath = slices.Concat(found.ClassPath, libraries)

	for _, dir := range append(w.Config.List(keyPluginPath), home.PluginPath()) {
		if _, err := os.Stat(dir); err == nil {
			found.PluginPath = append(found.PluginPath, dir)
		}
	}

	found.stamp = install.Stamp(found.PluginPath, found.ClassPath)
	if last := w.installed.last; last != nil && last.stamp == found.stamp {
		return last, nil
	}

	if found.Index, err = install.Scan(found.PluginPath, found.ClassPath); err != nil {
		return nil, fmt.Errorf("the Java plugins cannot be read: %w", err)
	}
	w.installed.last = found
	return found, nil
}

// JavaOptions returns the user's options for the JVM. Like Kafka's scripts, it takes some from the environment, unless those
// are meant for a broker.
func (w *Worker) JavaOptions() []string {
	options := w.Config.String(keyJavaOptions)
	if !w.BesideNode {
		options = w.getenv("KAFKA_HEAP_OPTS") + " " + w.getenv("KAFKA_OPTS") + " " + options
	}

	return strings.Fields(options)
}

// hasInJava reports whether a Java plugin has a class.
func (w *Worker) hasInJava(class string) bool {
	installed, err := w.Installation()
	return err == nil && installed.Index.Has(class)
}

// leftToJava reports whether a problem of the worker's own keys is only that it names a class of a Java plugin. The
// connectors that use the class then run in Java.
func (w *Worker) leftToJava(problem *connect.KeyError) bool {
	class := strings.TrimSpace(w.Config.String(problem.Key))
	if slices.Contains(converterKeys, problem.Key) {
		return w.builtIn(Class{Name: class, noun: "converter"}) == "" && w.hasInJava(class)
	}

	isProvider := strings.HasPrefix(problem.Key, "config.providers.") && strings.HasSuffix(problem.Key, ".class")
	return isProvider && !strings.HasPrefix(class, "org.apache.kafka.") && w.hasInJava(class)
}

// reservePlugins keeps connectors from writing code for Java's worker. It leaves out a directory of plugin.path in which
// the operator has allowed a path.
func (w *Worker) reservePlugins() {
	w.Reserve(w.pluginHome().Dir)

	for _, dir := range w.Config.List(keyPluginPath) {
		contains := func(allowed string) bool {
			relative, err := filepath.Rel(dir, allowed)
			return err == nil && filepath.IsLocal(relative)
		}
		if !slices.ContainsFunc(w.Config.List("allowed.paths"), contains) {
			w.Reserve(dir)
		}
	}
}

func (w *Worker) pluginHome() install.Home {
	return install.Home{Dir: cmp.Or(w.Config.String(KeyPluginsDir), install.HomeFrom(w.getenv).Dir)}
}

func (w *Worker) getenv(name string) (value string) {
	for _, entry := range w.Environ {
		if found, ok := strings.CutPrefix(entry, name+"="); ok {
			value = found
		}
	}

	return value
}
