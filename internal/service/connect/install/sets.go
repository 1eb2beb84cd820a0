package install

import (
	"archive/zip"
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"embed"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const (
	// setPrefix comes before the name of a set in Plugin.Source.
	setPrefix = "set "
	// servicesJar is the file in which a set declares its plugins.
	servicesJar = "klamm-services.jar"
)

// setFiles has two files for each set. NAME.sum is like worker.sum, and NAME.classes has the kind and the name of each
// plugin class in those jars.
//
//go:generate go test -run TestEveryJarOfEachSetIsPinned -update.sets
//go:embed sets
var setFiles embed.FS

// Set is a plugin that Add knows by name. Its jars and their checksums are fixed, and the suite plugin-sets tests them.
type Set struct {
	Name string `json:"name"`
	// Version is that of its main artifact.
	Version string `json:"version"`
	Summary string `json:"summary"`

	pins    string
	classes []Class
}

// Sets returns all sets, sorted by name.
func Sets() []Set {
	sets := []Set{
		{Name: "avro", Summary: "Apicurio's Avro converter, with which a Java sink reads from Klamm's registry"},
		{Name: "iceberg", Summary: "Apache Iceberg's sink and transforms, with Parquet, REST catalogs and S3"},
		{Name: "mongodb", Summary: "Debezium's connector for MongoDB, and MongoDB's own source and sink"},
	}

	for i, s := range sets {
		pins, _ := setFiles.ReadFile("sets/" + s.Name + ".sum") // a test checks both files
		classes, _ := setFiles.ReadFile("sets/" + s.Name + ".classes")
		first, _, _ := strings.Cut(string(pins), "\n")

		sets[i].Version = first[strings.LastIndex(first, ":")+1:]
		sets[i].pins = string(pins)
		sets[i].classes = parseClasses(string(classes))
	}
	return sets
}

// SetWith returns the name of the set that has a class, or "". Like Index.Has, it also takes an alias.
func SetWith(class string) string {
	for _, s := range Sets() {
		for _, c := range s.classes {
			if c.Name == class || slices.Contains(c.aliases(), class) {
				return s.Name
			}
		}
	}
	return ""
}

// Source returns the Source of the plugin that the set becomes.
func (s Set) Source() string { return setPrefix + s.Name }

// services returns a jar with service manifests for all plugins of the set. Not every project has such manifests. If one
// plugin lacks them, Java's worker reads every class of every jar at each start, which takes many seconds.
func (s Set) services() []byte {
	var jar bytes.Buffer
	archive := zip.NewWriter(&jar)
	for _, service := range slices.Sorted(maps.Keys(serviceKinds)) {
		// A buffer does not fail. Without compression, every release writes the same bytes.
		w, _ := archive.CreateHeader(&zip.FileHeader{Name: servicesDir + service, Method: zip.Store})
		for _, c := range s.classes {
			if c.Kind == serviceKinds[service] {
				fmt.Fprintln(w, c.Name)
			}
		}
	}

	archive.Close()
	return jar.Bytes()
}

func parseClasses(list string) (classes []Class) {
	for line := range strings.Lines(list) {
		kind, name, _ := strings.Cut(strings.TrimSpace(line), " ")
		classes = append(classes, Class{Name: name, Kind: kind})
	}
	return classes
}

// findSet returns the set that an argument names. A file of that name comes first, but a directory does not, because
// it could not be added.
func (in *installer) findSet(source string) (Set, bool) {
	i := slices.IndexFunc(in.sets, func(s Set) bool { return s.Name == source })
	if info, err := os.Stat(source); i < 0 || err == nil && !info.IsDir() {
		return Set{}, false
	}
	return in.sets[i], true
}

func (in *installer) setNames() string {
	var names []string
	for _, s := range in.sets {
		names = append(names, s.Name)
	}
	return strings.Join(names, ", ")
}

// stageSet installs a set, unless the home has exactly its jars. Replacing those would restart the JVM and all its tasks.
func (in *installer) stageSet(ctx context.Context, s Set) error {
	if in.Into != "" || in.SHA256 != "" || len(in.Exclude) > 0 {
		return fmt.Errorf("the set %s is installed as it was tested; add it without --into, --sha256 and --exclude", s.Name)
	}

	jars, sums, err := parsePins(s.pins)
	if err != nil {
		return err
	}

	services := s.services()
	all := append(slices.Collect(maps.Values(sums)), fmt.Sprintf("%x", sha256.Sum256(services)))

	p := Plugin{Name: cmp.Or(in.Name, s.Name), Version: s.Version, Source: s.Source()}
	for _, old := range in.installed {
		if old.ID() == p.ID() && old.Source == p.Source && hasExactly(in.tx.home.path(old.dir()), all) {
			in.changes = append(in.changes, Change{Added: old, Unchanged: true})
			return nil
		}
	}

	folder, err := in.tx.newFolder()
	if err != nil {
		return err
	}
	in.Progress("fetching the set %s, which has %d jars", s.Name, len(jars))
	if _, err := downloadAll(ctx, in.client, jars, sums, folder); err != nil {
		return fmt.Errorf("fetch the set %s: %w", s.Name, err)
	}
	if err := os.WriteFile(filepath.Join(folder, servicesJar), services, 0o644); err != nil {
		return err
	}
	return in.stageFolder(s.Name, p, folder)
}

// hasExactly reports whether the jars in a folder have these sums. It ignores libraries that were added to the folder.
func hasExactly(folder string, sums []string) bool {
	var found []string
	for _, jar := range locate(folder).jars {
		if filepath.Dir(jar) == folder {
			sum, _ := sumFile(jar) // a jar that cannot be read has to be replaced too
			found = append(found, sum)
		}
	}

	slices.Sort(found)
	return slices.Equal(found, slices.Sorted(slices.Values(sums)))
}
