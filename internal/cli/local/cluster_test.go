package local

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/failure"
)

func TestAClusterInAnotherDirectoryIsDisruptedOnlyByName(t *testing.T) {
	home, project := t.TempDir(), t.TempDir()
	a := &app.App{Env: func(name string) string { return map[string]string{"HOME": home}[name] }, Listens: func(string) bool { return true }}
	c := &cluster{dir: filepath.Join(project, defaultDir), Nodes: []member{{ID: 1, Addr: "localhost:1"}}}
	if err := os.Mkdir(c.dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := c.save(a); err != nil {
		t.Fatal(err)
	}
	a.AnnounceCluster(c.dir, c.addrs(nil), c.addrs(nil), "")
	t.Chdir(home)
	if _, err := findToDisrupt(a, ""); err == nil || !strings.Contains(failure.From(err).Try, c.dir) {
		t.Errorf("from another directory: %v", err)
	}
	if _, err := findToDisrupt(a, c.dir); err != nil {
		t.Errorf("with --dir: %v", err)
	}
	t.Chdir(c.dir)
	if _, err := findToDisrupt(a, ""); err != nil {
		t.Errorf("from below its directory: %v", err)
	}
}
