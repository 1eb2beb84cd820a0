package install

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/service/connect/install/maven"
)

var updateWorker = flag.Bool("update.worker", false, "write worker.sum anew, from Maven Central")

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// workerRoots are the artifacts that make up the worker, with their dependencies.
func workerRoots() (roots []maven.Artifact) {
	for _, name := range []string{"runtime", "json", "transforms", "file", "mirror", "basic-auth-extension"} {
		roots = append(roots, maven.Artifact{Group: "org.apache.kafka", Name: "connect-" + name, Version: WorkerVersion})
	}
	for _, name := range []string{"log4j-core", "log4j-slf4j-impl", "log4j-1.2-api"} {
		roots = append(roots, maven.Artifact{Group: "org.apache.logging.log4j", Name: name, Version: "2.25.5"})
	}
	return roots
}

func TestEveryJarOfTheWorkerIsPinned(t *testing.T) {
	pins := workerSums
	if *updateWorker {
		pins = resolvePins(t, workerRoots(), nil, t.TempDir())
		check(t, os.WriteFile("worker.sum", []byte(pins), 0o644))
	}
	expectPinned(t, pins, workerRoots())
}

func expectPinned(t *testing.T, pins string, roots []maven.Artifact) {
	jars, sums, err := parsePins(pins)
	check(t, err)
	for _, jar := range append(jars, roots...) {
		if len(sums[jar]) != 64 {
			t.Errorf("%s has no SHA-256 sum; run go generate", jar)
		}
	}
}

// resolvePins downloads some artifacts and their dependencies into dir, and returns their sums.
func resolvePins(t *testing.T, roots, exclusions []maven.Artifact, dir string) string {
	client, err := maven.NewClient(nil)
	check(t, err)
	jars, err := client.Resolve(t.Context(), roots, exclusions)
	check(t, err)

	names, err := downloadAll(t.Context(), client, jars, nil, dir)
	check(t, err)

	var pins strings.Builder
	for i, jar := range jars {
		sum, err := sumFile(filepath.Join(dir, names[i]))
		check(t, err)
		fmt.Fprintln(&pins, sum, jar)
	}
	return pins.String()
}
