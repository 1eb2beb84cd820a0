package install

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/service/connect/install/maven"
)

var updateSets = flag.Bool("update.sets", false, "write the files in sets anew, from Maven Central")

// setRoots are the artifacts that make up each set, with their dependencies. The first gives the set its version.
var setRoots = map[string][]string{
	"avro": {"io.apicurio:apicurio-registry-utils-converter:2.6.13.Final"},
	"iceberg": {
		"org.apache.iceberg:iceberg-kafka-connect:1.12.0",
		"org.apache.iceberg:iceberg-kafka-connect-transforms:1.12.0",
		"org.apache.iceberg:iceberg-parquet:1.12.0",
		"org.apache.iceberg:iceberg-orc:1.12.0",
		"org.apache.iceberg:iceberg-aws:1.12.0",
		"org.apache.iceberg:iceberg-aws-bundle:1.12.0",
		"org.apache.hadoop:hadoop-client-api:3.4.3", // Parquet's writer needs Hadoop's classes
		"org.apache.hadoop:hadoop-client-runtime:3.4.3",
	},
	"mongodb": {"io.debezium:debezium-connector-mongodb:3.6.1.Final", "org.mongodb.kafka:mongo-kafka-connect:2.0.1"},
}

func TestEveryJarOfEachSetIsPinned(t *testing.T) {
	for _, s := range Sets() {
		t.Run(s.Name, func(t *testing.T) {
			var roots []maven.Artifact
			for _, coordinates := range setRoots[s.Name] {
				root, err := maven.ParseArtifact(coordinates)
				check(t, err)
				roots = append(roots, root)
			}

			if *updateSets {
				dir := t.TempDir()
				s.pins = resolvePins(t, roots, provided, dir)
				write(t, "sets", s.Name+".sum", s.pins)

				list := listClasses(t, dir)
				s.classes = parseClasses(list)
				write(t, "sets", s.Name+".classes", list)
			}

			expectPinned(t, s.pins, roots)
			if len(s.classes) == 0 {
				t.Error("it has no plugin classes; run go generate")
			}
		})
	}
}

func listClasses(t *testing.T, dir string) string {
	x := newIndex()
	x.addPlugin(locate(dir))
	check(t, classify(&Plugin{}, x, dir))

	var lines []string
	for _, c := range x.Classes() {
		if c.Kind != Driver && !isKafkas(c.Name) {
			lines = append(lines, c.Kind+" "+c.Name+"\n")
		}
	}
	slices.Sort(lines)
	return strings.Join(slices.Compact(lines), "")
}

func TestAClassLeadsToItsSet(t *testing.T) {
	for class, want := range map[string]string{
		"org.apache.iceberg.connect.IcebergSinkConnector":                  "iceberg",
		"org.apache.iceberg.connect.transforms.DebeziumTransform":          "iceberg",
		"io.debezium.connector.mongodb.transforms.ExtractNewDocumentState": "mongodb",
		"com.mongodb.kafka.connect.MongoSinkConnector":                     "mongodb",
		"io.apicurio.registry.utils.converter.AvroConverter":               "avro",

		"IcebergSink":                        "iceberg",
		"org.apache.iceberg.connect.Missing": "",
		"":                                   "",
	} {
		if got := SetWith(class); got != want {
			t.Errorf("%q is in the set %q, want %q", class, got, want)
		}
	}
}

// newHomeWithSet offers the set lake, which has a library, and a sink without a service manifest. more replaces files
// of the repository.
func newHomeWithSet(t *testing.T, more files) (Home, Options) {
	sink, library := zipOf(t, files{"a/Lake.class": class(1, sinkType)}), driverJar(t)
	served := files{"/a/sink/1/sink-1.jar": sink, "/a/library/2/library-2.jar": library}
	maps.Copy(served, more)

	h, o := newHome(t, served)
	pins := fmt.Sprintf("%x a:sink:1\n%x a:library:2\n", sha256.Sum256([]byte(sink)), sha256.Sum256([]byte(library)))
	o.sets = []Set{{Name: "lake", Version: "1", pins: pins, classes: parseClasses("sink a.Lake")}}
	return h, o
}

func TestASetDeclaresItsPlugins(t *testing.T) {
	h, o := newHomeWithSet(t, nil)
	_, err := h.Add(t.Context(), []string{"lake"}, o)
	check(t, err)

	x, err := Scan([]string{h.PluginPath()}, nil)
	check(t, err)
	if !x.Has("Lake") || !x.Declared() {
		t.Errorf("Java's worker would have to search for %v", x.Classes())
	}
}

func TestAddingASetAgainOnlyRepairsIt(t *testing.T) {
	h, o := newHomeWithSet(t, nil)
	_, err := h.Add(t.Context(), []string{"lake"}, o)
	check(t, err)

	into := o
	into.Into = "lake"
	check(t, addFile(t, h, into, "db-3.jar", driverJar(t)))
	expectInstalled(t, h, "lake@1", "lake/db@3")
	whole, stamp := tree(t, h.Dir), Stamp([]string{h.PluginPath()}, nil)

	offline := o
	offline.Repositories = []string{o.Repositories[0] + "/empty"}
	changes, err := h.Add(t.Context(), []string{"lake"}, offline)
	check(t, err)
	if len(changes) != 1 || !changes[0].Unchanged || Stamp([]string{h.PluginPath()}, nil) != stamp {
		t.Errorf("the second call has changed the plugin: %+v", changes)
	}

	for _, name := range []string{"library-2.jar", "library-1.jar"} {
		write(t, filepath.Join(h.PluginPath(), "lake"), name, "damaged, or of another release")
		_, err = h.Add(t.Context(), []string{"lake"}, o)
		check(t, err)
		if !maps.Equal(tree(t, h.Dir), whole) {
			t.Errorf("%s was not repaired", name)
		}
	}

	check(t, h.Remove(t.Context(), "lake"))
	expectInstalled(t, h)
}

func TestASetIsInstalledWholeOrNotAtAll(t *testing.T) {
	h, o := newHomeWithSet(t, files{"/a/library/2/library-2.jar": sinkJar(t, "Changed")})
	_, err := h.Add(t.Context(), []string{"lake"}, o)
	expectError(t, err, "library-2.jar has the wrong checksum")
	expectInstalled(t, h)

	h, o = newHomeWithSet(t, nil)
	_, err = h.Add(t.Context(), []string{"lake", "pond"}, o)
	expectError(t, err, "nor one of the sets: lake")

	o.Exclude = []string{"a:library"}
	_, err = h.Add(t.Context(), []string{"lake"}, o)
	expectError(t, err, "is installed as it was tested")
	expectInstalled(t, h)
}

func TestASetYieldsToAFileButNotToADirectory(t *testing.T) {
	h, o := newHomeWithSet(t, nil)
	t.Chdir(t.TempDir())

	write(t, ".", "lake", sinkJar(t, "Own"))
	_, err := h.Add(t.Context(), []string{"lake"}, o)
	check(t, err)
	expectInstalled(t, h, "lake@")

	check(t, os.Remove("lake"))
	check(t, os.Mkdir("lake", 0o755))
	_, err = h.Add(t.Context(), []string{"lake"}, o)
	expectError(t, err, "set lake is not a version of")

	o.Name = "tested"
	_, err = h.Add(t.Context(), []string{"lake"}, o)
	check(t, err)
	expectInstalled(t, h, "lake@", "tested@1")
}
