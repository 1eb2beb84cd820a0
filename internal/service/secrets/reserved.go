package secrets

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/foundation/properties"
	"github.com/klamm/klamm/internal/security/jaas"
)

// These files mark the directories of any node on the machine, because a service in a process of its own is not told
// where they are.
var (
	dataMarks  = []string{"meta.properties"}                   // of a log or metadata directory
	keysMarks  = []string{"ca.key", "node.password"}           // of klamm init --secure
	localMarks = []string{"cluster.json", "node-1.properties"} // of klamm local
	javaMarks  = []string{"identity.jks", "classpath"}         // of a Connect worker's JVM
)

// Reserved has the files and directories that stored configurations may not use, even below an allowed path. Fill it before the
// service runs.
type Reserved struct{ files []client.File }

// Reserve adds files and directories. It skips empty paths.
func (r *Reserved) Reserve(paths ...string) {
	for _, path := range paths {
		if path != "" {
			r.files = append(r.files, client.File{Path: path})
		}
	}
}

// ReserveFilesOf reserves the stores, keytabs and other files that Kafka's security properties name in a configuration.
func (r *Reserved) ReserveFilesOf(configuration map[string]string) { *r = r.WithFilesOf(configuration) }

// WithFilesOf is like ReserveFilesOf, but returns a copy.
func (r Reserved) WithFilesOf(configuration map[string]string) Reserved {
	return Reserved{slices.Concat(r.files, filesOf(configuration))}
}

// ReserveOwn reserves the files that a service's keys and its environment name.
func (r *Reserved) ReserveOwn(configuration map[string]string, environ []string) {
	r.ReserveFilesOf(configuration)

	// It shows the environment and the memory of processes.
	r.Reserve("/proc")

	system := func(name string) (string, bool) { return properties.SystemProperty(environ, name) }
	path := jaas.FilePath(system)
	if path == "" {
		return
	}
	r.Reserve(path)

	sections, _ := jaas.ReadFile(path, system) // the code that needs the file reports its errors
	for _, modules := range sections {
		for _, module := range modules {
			r.files = append(r.files, client.ModuleFiles(module)...)
		}
	}
}

// holds reports whether a path belongs to the configuration or the keys of the service or of a node.
func (r Reserved) holds(path string) bool {
	isReserved := slices.ContainsFunc(r.files, func(f client.File) bool { return contains(f.Path, path) })
	return isReserved || isBelow(keysMarks, path) || isBelow(localMarks, path) || isBelow(javaMarks, path)
}

// shares reports whether a path is one of the service's own trust stores, which are not secret.
func (r Reserved) shares(path string) bool {
	return slices.ContainsFunc(r.files, func(f client.File) bool { return f.TrustStore && contains(f.Path, path) })
}

func filesOf(configuration map[string]string) (files []client.File) {
	for name, value := range configuration {
		files = append(files, client.Files(name, value)...)
	}

	// An empty path would stand for the working directory.
	return slices.DeleteFunc(files, func(f client.File) bool { return f.Path == "" })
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
