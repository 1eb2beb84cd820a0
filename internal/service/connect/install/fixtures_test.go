package install

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"crypto/sha1"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const (
	sinkType  = "org.apache.kafka.connect.sink.SinkConnector"
	workerJar = "/kafka/runtime/1/runtime-1.jar"
)

// files maps names to contents. In an archive, a content that starts with "->" makes a link.
type files map[string]string

// class returns a class file that has a long constant, a superclass and interfaces.
func class(flags uint16, parents ...string) string {
	data := []byte{0xCA, 0xFE, 0xBA, 0xBE, 0, 0, 0, 61, 0, byte(3 + 2*len(parents)), 5, 0, 0, 0, 0, 0, 0, 0, 0}
	for i, parent := range parents {
		data = append(data, 1, 0, byte(len(parent)))
		data = append(data, strings.ReplaceAll(parent, ".", "/")...)
		data = append(data, 7, 0, byte(3+2*i))
	}

	data = append(data, byte(flags>>8), byte(flags), 0, 0, 0, 4, 0, byte(len(parents)-1))
	for i := 1; i < len(parents); i++ {
		data = append(data, 0, byte(4+2*i))
	}
	return string(data)
}

func sinkJar(t testing.TB, name string) string {
	return zipOf(t, files{"a/" + name + ".class": class(1, sinkType), servicesDir + sinkType: "# ours\r\na." + name})
}

func driverJar(t testing.TB) string {
	return zipOf(t, files{"db/Driver.class": class(1, "java.lang.Object"), servicesDir + "java.sql.Driver": "db.Driver"})
}

func zipOf(t testing.TB, all files) string {
	var out bytes.Buffer
	archive := zip.NewWriter(&out)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		header := &zip.FileHeader{Name: name, Method: zip.Deflate}
		if strings.HasPrefix(all[name], "->") {
			header.SetMode(fs.ModeSymlink)
		}
		w, err := archive.CreateHeader(header)
		check(t, err)
		io.WriteString(w, all[name])
	}
	check(t, archive.Close())
	return out.String()
}

func tarOf(t testing.TB, all files) string {
	var out bytes.Buffer
	compressed := gzip.NewWriter(&out)
	archive := tar.NewWriter(compressed)
	for name, content := range all {
		if target, ok := strings.CutPrefix(content, "->"); ok {
			check(t, archive.WriteHeader(&tar.Header{Name: name, Typeflag: tar.TypeLink, Linkname: target}))
			continue
		}
		check(t, archive.WriteHeader(&tar.Header{Name: name, Size: int64(len(content))}))
		io.WriteString(archive, content)
	}
	check(t, archive.Close())
	check(t, compressed.Close())
	return out.String()
}

func write(t testing.TB, dir, name, content string) string {
	path := filepath.Join(dir, name)
	check(t, os.MkdirAll(filepath.Dir(path), 0o755))
	check(t, os.WriteFile(path, []byte(content), 0o644))
	return path
}

// tree returns the files below a directory, except locks.
func tree(t *testing.T, dir string) files {
	found := files{}
	check(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || strings.HasSuffix(name, ".lock") {
			return err
		}
		data, err := os.ReadFile(filepath.Join(dir, name))
		found[name] = string(data)
		return err
	}))
	return found
}

// newHome returns an empty home, and options for a repository with a worker of one jar and with more files.
func newHome(t *testing.T, more files) (Home, Options) {
	served := files{workerJar: "worker"}
	maps.Copy(served, more)

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name, isSum := strings.CutSuffix(r.URL.Path, ".sha1")
		switch content, ok := served[name]; {
		case !ok:
			http.NotFound(w, r)
		case isSum:
			fmt.Fprintf(w, "%x", sha1.Sum([]byte(content)))
		default:
			io.WriteString(w, content)
		}
	}))
	t.Cleanup(server.Close)

	pins := fmt.Sprintf("%x kafka:runtime:1\n", sha256.Sum256([]byte("worker")))
	return Home{Dir: filepath.Join(t.TempDir(), "home")}, Options{Repositories: []string{server.URL}, pins: pins}
}

func addFile(t *testing.T, h Home, o Options, name, content string) error {
	_, err := h.Add(t.Context(), []string{write(t, t.TempDir(), name, content)}, o)
	return err
}

func expectInstalled(t *testing.T, h Home, want ...string) {
	t.Helper()
	installed, err := h.Installed()
	check(t, err)

	var got []string
	for _, p := range installed {
		got = append(got, p.ID()+"@"+p.Version)
	}
	if !slices.Equal(got, want) {
		t.Errorf("installed are %q, want %q", got, want)
	}
}

func expectError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got the error %v, want %q", err, want)
	}
}
