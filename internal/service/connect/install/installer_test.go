package install

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/klamm/klamm/internal/testing/mutate"
)

func TestEachKindOfSourceIsInstalled(t *testing.T) {
	h, o := newHome(t, files{
		"/g/packed/1/packed-1-plugin.tar.gz": tarOf(t, files{"./p/a.jar": sinkJar(t, "Packed"), "p/._a.jar": "macOS"}),
		"/g/fat/1/fat-1-uber.jar":            sinkJar(t, "Fat"),
		"/g/thin/1/thin-1.jar":               sinkJar(t, "Thin"),
		"/g/thin/1/thin-1.pom": `<project><dependencies>
			<dependency><groupId>org.apache.kafka</groupId><artifactId>connect-api</artifactId></dependency>
			<dependency><groupId>h</groupId><artifactId>thin</artifactId><version>1</version></dependency>
			<dependency><groupId>vendor</groupId><artifactId>gone</artifactId></dependency>
			</dependencies></project>`,
		"/h/thin/1/thin-1.pom": "<project/>",
		"/h/thin/1/thin-1.jar": zipOf(t, files{"h/Helper.class": ""}),
	})
	o.Exclude = []string{"vendor"}
	_, err := h.Add(t.Context(), []string{"g:packed:1", "g:fat:1:uber", "g:thin:1"}, o)
	check(t, err)
	check(t, addFile(t, h, o, "db-2.3.jre11 (1).JAR", driverJar(t)))
	check(t, addFile(t, h, o, "download", zipOf(t, files{
		`acme\manifest.json`: `{"name":"hub","version":"7.1"}`, `acme\lib\a.jar`: sinkJar(t, "Hub"),
	})))
	expectInstalled(t, h, "fat@1", "hub@7.1", "packed@1", "thin@1", "db@2.3.jre11")

	libraries, err := h.Libraries()
	if len(libraries) != 1 || err != nil {
		t.Errorf("the libraries are %q, %v", libraries, err)
	}
	x, err := Scan([]string{h.PluginPath()}, libraries)
	check(t, err)
	for _, class := range []string{"Packed", "Fat", "Thin", "Hub", "h.Helper", "db.Driver"} {
		if !x.Has(class) {
			t.Errorf("%s is missing", class)
		}
	}
}

func TestABadFileChangesNothing(t *testing.T) {
	h, o := newHome(t, nil)
	jar := sinkJar(t, "Good")
	check(t, addFile(t, h, o, "good-1.jar", jar))
	upgrade := write(t, t.TempDir(), "good-2.jar", jar)
	before := tree(t, filepath.Dir(h.Dir))

	refuse := func(content, want string) {
		t.Helper()
		_, err := h.Add(t.Context(), []string{upgrade, write(t, t.TempDir(), "bad.zip", content)}, o)
		expectError(t, err, want)
		if !maps.Equal(before, tree(t, filepath.Dir(h.Dir))) {
			t.Fatalf("files have changed despite %v", err)
		}
	}

	refuse("", "not a JAR")
	for _, pack := range []func(testing.TB, files) string{zipOf, tarOf} {
		for _, name := range []string{"../../../x", "a/../../x", `..\x`, filepath.Join(h.Dir, "x"), "C:/x"} {
			refuse(pack(t, files{"a.jar": jar, name: "x"}), "reaches outside")
		}
		refuse(pack(t, files{"a.jar": jar, "link": "->.."}), "is a link")
		refuse(pack(t, files{"a.jar": jar, "zeros": strings.Repeat("0", 20<<20)}), "times its size")
		refuse(pack(t, files{"A.java": "class A {}"}), "no Java classes")
		refuse(pack(t, files{"a.jar": jar, "b.jar": jar[:50]}), ": b.jar is damaged")

		whole := pack(t, files{"a.jar": jar})
		refuse(whole[:len(whole)-3], "damaged or incomplete")
	}

	o.SHA256 = strings.Repeat("0", 64)
	refuse(jar, "wrong checksum")
}

func TestAWorkerThatDiffersFromItsPinsInstallsNothing(t *testing.T) {
	h, o := newHome(t, files{workerJar: "changed, together with the repository's checksum"})
	expectError(t, addFile(t, h, o, "a.jar", sinkJar(t, "A")), "wrong checksum")

	if _, err := h.Worker(); !errors.Is(err, ErrNoWorker) || len(tree(t, h.Dir)) > 0 {
		t.Errorf("got %v and %d files", err, len(tree(t, h.Dir)))
	}
}

func TestTheWorkerIsFetchedOnlyWhenItIsIncompleteOrOutdated(t *testing.T) {
	h, o := newHome(t, files{"/kafka/runtime/2/runtime-2.jar": "worker"})
	expect := func(fetches int, name string) string {
		t.Helper()
		changes, err := h.Add(t.Context(), nil, o)
		check(t, err)
		jars, err := h.Worker()
		if len(changes) != fetches || len(jars) != 1 || filepath.Base(jars[0]) != name {
			t.Fatalf("got the changes %v and the jars %q, %v", changes, jars, err)
		}
		return jars[0]
	}

	expect(1, "runtime-1.jar")
	check(t, os.Remove(expect(0, "runtime-1.jar")))
	expect(1, "runtime-1.jar")
	o.pins = strings.Replace(o.pins, ":1", ":2", 1)
	expect(1, "runtime-2.jar")
}

func TestAnotherVersionReplacesAPluginAndKeepsItsLibraries(t *testing.T) {
	h, o := newHome(t, nil)
	into := o
	into.Into = "a"
	expectError(t, addFile(t, h, into, "db-1.jar", driverJar(t)), "not installed")

	check(t, addFile(t, h, o, "a-1.jar", sinkJar(t, "A")))
	check(t, addFile(t, h, into, "db-1.jar", driverJar(t)))
	check(t, addFile(t, h, into, "db-2.jar", driverJar(t)))
	check(t, addFile(t, h, o, "a-2.jar", sinkJar(t, "A")))
	expectError(t, addFile(t, h, o, "a-3.jar", sinkJar(t, "Other")), "is not a version of")
	expectInstalled(t, h, "a@2", "a/db@2")
	if jars := locate(h.PluginPath()).jars; len(jars) != 2 {
		t.Errorf("the jars are %q", jars)
	}

	check(t, h.Remove(t.Context(), "a/db"))
	expectInstalled(t, h, "a@2")
	check(t, h.Remove(t.Context(), "a", "a"))
	expectInstalled(t, h)
}

func TestAKilledCommandChangesAllOrNothing(t *testing.T) {
	// A transaction of two plugins writes its journal and renames four times.
	for done := range 6 {
		h, o := newHome(t, nil)
		check(t, addFile(t, h, o, "a-1.jar", sinkJar(t, "A")))
		check(t, addFile(t, h, o, "b-1.jar", sinkJar(t, "B")))

		tx, err := h.begin(t.Context())
		check(t, err)
		in := &installer{tx: tx}
		check(t, in.stage(t.Context(), write(t, t.TempDir(), "a-2.jar", sinkJar(t, "A"))))
		check(t, in.stage(t.Context(), write(t, t.TempDir(), "b-2.jar", sinkJar(t, "B"))))

		actions := []func() error{tx.writeJournal}
		for i, s := range tx.steps {
			actions = append(actions,
				func() error { return os.Rename(h.path(s.Target), h.path(stagingDir, fmt.Sprint("old-", i))) },
				func() error { return os.Rename(h.path(stagingDir, s.Staged), h.path(s.Target)) })
		}
		for _, action := range actions[:done] {
			check(t, action())
		}
		tx.unlock()

		version := fmt.Sprint(1 + min(done, 1))
		expectInstalled(t, h, "a@"+version, "b@"+version)
		check(t, h.Remove(t.Context(), "a"))
		if !isMissing(tx.dir) {
			t.Errorf("after %d actions, the next command leaves %s", done, tx.dir)
		}
	}
}

func TestCommandsWaitForEachOther(t *testing.T) {
	h, o := newHome(t, nil)
	tx, err := h.begin(t.Context())
	check(t, err)

	var wg sync.WaitGroup
	for _, name := range []string{"a", "b", "a", "c"} {
		wg.Go(func() {
			if err := addFile(t, h, o, name+"-1.jar", sinkJar(t, name)); err != nil {
				t.Error(err)
			}
		})
	}

	expectInstalled(t, h) // readers do not wait
	tx.close()
	wg.Wait()
	expectInstalled(t, h, "a@1", "b@1", "c@1")
}

func TestALaterLayoutIsRefused(t *testing.T) {
	h, o := newHome(t, nil)
	write(t, h.Dir, layoutFile, "2\n")

	_, err := h.Worker()
	expectError(t, err, `have layout "2"`)
	expectError(t, addFile(t, h, o, "a.jar", sinkJar(t, "A")), `have layout "2"`)
}

func FuzzAnArchiveStaysInItsFolder(f *testing.F) {
	mutate.Add(f, 20, []byte(zipOf(f, files{"lib/a.jar": sinkJar(f, "A"), "x/../../y": ""})))
	mutate.Add(f, 20, []byte(tarOf(f, files{"lib/a.jar": sinkJar(f, "A")})))
	mutate.Add(f, 20, []byte(sinkJar(f, "A")))

	f.Fuzz(func(t *testing.T, data []byte) {
		dir := t.TempDir()
		folder := filepath.Join(dir, "folder")
		if unpack(context.Background(), write(t, dir, "archive", string(data)), folder) == nil {
			newIndex().addPlugin(locate(folder))
		}

		entries, err := os.ReadDir(dir)
		check(t, err)
		for _, entry := range entries {
			if entry.Name() != "archive" && entry.Name() != "folder" {
				t.Errorf("it has written %s", entry.Name())
			}
		}
	})
}
