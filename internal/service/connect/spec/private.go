package spec

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/foundation/properties"
	"github.com/klamm/klamm/internal/security/jaas"
)

// These files mark the directories of any node on the machine, because a worker in a process of its own is not told
// where they are.
var (
	dataMarks  = []string{"meta.properties"}                   // of a log or metadata directory
	keysMarks  = []string{"ca.key", "node.password"}           // of klamm init --secure
	localMarks = []string{"cluster.json", "node-1.properties"} // of klamm local
)

// Reserve denies connectors access to files and directories, even below an allowed path. It skips empty paths. Call it
// before the worker runs.
func (w *Worker) Reserve(paths ...string) {
	for _, path := range paths {
		if path != "" {
			w.reserved = append(w.reserved, client.File{Path: path})
		}
	}
}

// ReserveFilesOf reserves the stores, keytabs and other files that Kafka's security properties name in a configuration.
func (w *Worker) ReserveFilesOf(configuration map[string]string) {
	w.reserved = append(w.reserved, filesOf(configuration)...)
}

// reserveOwn reserves the files that the worker's keys and its environment name.
func (w *Worker) reserveOwn() {
	w.ReserveFilesOf(w.Config.Prefixed(""))
	w.Reserve(w.Config.String("offset.storage.file.filename"))

	// It shows the environment and the memory of processes.
	w.Reserve("/proc")

	system := func(name string) (string, bool) { return properties.SystemProperty(w.environ, name) }
	path := jaas.FilePath(system)
	if path == "" {
		return
	}
	w.Reserve(path)

	sections, _ := jaas.ReadFile(path, system) // the code that needs the file reports its errors
	for _, modules := range sections {
		for _, module := range modules {
			w.reserved = append(w.reserved, client.ModuleFiles(module)...)
		}
	}
}

// privateFiles returns the reserved files and the files that the worker's connection uses.
func (w *Worker) privateFiles() []client.File { return slices.Concat(w.reserved, filesOf(w.Client)) }

func filesOf(configuration map[string]string) (files []client.File) {
	for name, value := range configuration {
		files = append(files, client.Files(name, value)...)
	}

	// An empty path would stand for the working directory.
	return slices.DeleteFunc(files, func(f client.File) bool { return f.Path == "" })
}

// refusePrivate refuses the data, the configuration and the keys of the worker and of nodes.
func refusePrivate(private []client.File, path string) error {
	if err := refuseNodeData(path); err != nil {
		return err
	}

	isPrivate := slices.ContainsFunc(private, func(f client.File) bool { return contains(f.Path, path) })
	if isPrivate || isBelow(keysMarks, path) || isBelow(localMarks, path) {
		return fmt.Errorf("connectors may not use %s: it belongs to the data, the configuration or the keys "+
			"of a node or the worker; "+
			"give the connector a file of its own in another directory", path)
	}
	return nil
}

func refuseNodeData(path string) error {
	if isBelow(dataMarks, path) {
		return fmt.Errorf("connectors may not use %s: it is in the data directory of a node; choose another directory", path)
	}
	return nil
}

// isBelow reports whether a path is in a directory that has all the marks, at any depth.
func isBelow(marks []string, path string) bool {
	for dir := range lineage(path) {
		isMissing := func(mark string) bool {
			_, err := os.Lstat(filepath.Join(dir, mark))
			return err != nil
		}
		if !slices.ContainsFunc(marks, isMissing) {
			return true
		}
	}
	return false
}
