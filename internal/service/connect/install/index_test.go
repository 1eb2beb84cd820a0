package install

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/testing/mutate"
)

func TestScanReadsEveryLayoutOfAPluginPath(t *testing.T) {
	dir, elsewhere := t.TempDir(), t.TempDir()
	write(t, dir, "uber-1.2.jar", sinkJar(t, "UberConnector"))
	write(t, dir, "deep/lib/a.jar", sinkJar(t, "Deep"))
	write(t, dir, "deep/lib/broken.jar", "PK")
	write(t, dir, "loose/a/Loose.class", class(1, sinkType))
	write(t, dir, "loose/"+servicesDir+sinkType, "a.Loose\na.Gone")
	write(t, elsewhere, "a.jar", sinkJar(t, "Linked"))
	if err := os.Symlink(elsewhere, filepath.Join(dir, "link")); err != nil {
		t.Skip("no links:", err)
	}
	check(t, os.Symlink(elsewhere, filepath.Join(elsewhere, "cycle")))

	x, err := Scan([]string{dir, filepath.Join(dir, "missing"), ""}, nil)
	check(t, err)
	expectClasses(t, x, "a.Deep sink", "a.Linked sink", "a.Loose sink", "a.UberConnector sink 1.2")
	if !x.Declared() || len(x.Unreadable()) != 1 {
		t.Errorf("declared: %v, unreadable: %v", x.Declared(), x.Unreadable())
	}
	for class, want := range map[string]bool{"a.Deep": true, "UberConnector": true, "Uber": true, "a.Uber": false} {
		if x.Has(class) != want {
			t.Errorf("Has(%s) is not %v", class, want)
		}
	}
}

func TestTheManifestOfOneJarDoesNotHideThePluginsOfAnother(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, "p/new.jar", sinkJar(t, "New"))
	write(t, dir, "p/old.jar", zipOf(t, files{
		"a/Old.class":        class(1, "a.New"),
		"a/Mask.class":       class(0x401, "java.lang.Object", "org.apache.kafka.connect.transforms.Transformation"),
		"a/Mask$Value.class": class(1, "a.Mask"),
		"a/Router.class":     class(1, "org.apache.kafka.connect.transforms.RegexRouter"),
		"a/Cycle.class":      class(1, "a.Cycle"),
	}))

	x, err := Scan([]string{dir}, nil)
	check(t, err)
	expectClasses(t, x, "a.Mask$Value transformation", "a.New sink", "a.Old sink", "a.Router transformation")
	if x.Declared() {
		t.Error("service_load would miss plugins")
	}
}

func TestTheStampChangesOnlyWithJars(t *testing.T) {
	dir := t.TempDir()
	last := Stamp([]string{dir}, nil)
	expect := func(changed bool) {
		t.Helper()
		now := Stamp([]string{dir}, nil)
		if changed == (now == last) {
			t.Errorf("the stamp was %s and is %s", last, now)
		}
		last = now
	}

	jar := write(t, dir, "p/lib/a.jar", "1")
	expect(true)
	write(t, dir, "p/notes.txt", "")
	expect(false)
	write(t, dir, "p/lib/a.jar", "22")
	expect(true)
	check(t, os.Remove(jar))
	expect(true)
}

func FuzzTheParentsOfAClassArePartOfIt(f *testing.F) {
	mutate.Add(f, 200, []byte(class(1, sinkType, "java.io.Closeable")))
	mutate.Add(f, 200, []byte(classWithMethods(sinkTask, "stop()V")))
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, parent := range parseClass(data).parents {
			if !strings.Contains(string(data), parent) {
				t.Errorf("got %q", parent)
			}
		}
	})
}

func expectClasses(t *testing.T, x *Index, want ...string) {
	t.Helper()
	var got []string
	for _, c := range x.Classes() {
		got = append(got, strings.TrimSpace(c.Name+" "+c.Kind+" "+c.Version))
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
