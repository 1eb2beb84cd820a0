package streams_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

func TestDamagedStateIsSetAsideAndRestored(t *testing.T) {
	flip := func(path string) error {
		content, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		content[20] ^= 1
		return os.WriteFile(path, content, 0o600)
	}
	garble := func(path string) error { return os.WriteFile(path, bytes.Repeat([]byte{0xff}, 16), 0o600) }

	for name, test := range map[string]struct {
		files    string
		damage   func(path string) error
		setAside float64
	}{
		"a wrong bit in a table": {"*.sst", flip, 1},
		"a truncated table":      {"*.sst", func(path string) error { return os.Truncate(path, 100) }, 1},
		"a missing table":        {"*.sst", os.Remove, 1},
		"a missing manifest":     {"MANIFEST-*", os.Remove, 1},
		"a garbled manifest":     {"MANIFEST-*", garble, 1},
		"missing markers":        {"marker.*", os.Remove, 1},
		"garbled options":        {"OPTIONS-*", garble, 1},
		"a garbled process id":   {"process-id", garble, 0},
	} {
		t.Run(name, func(t *testing.T) {
			c := startCluster(t)
			config := c.config()
			c.write(100)
			if err := c.run(wordCount(), config); err != nil {
				t.Fatal(err)
			}

			dir := filepath.Join(config.StateDir, config.ApplicationID)
			paths, _ := filepath.Glob(filepath.Join(dir, test.files))
			for _, path := range paths {
				if err := test.damage(path); err != nil {
					t.Fatal(err)
				}
			}

			c.start(wordCount(), config)
			c.write(100)
			c.awaitCounts()

			kept, _ := os.ReadDir(filepath.Join(dir, "damaged"))
			if n := counter(t, config, "klamm_streams_damaged_state_total"); n != test.setAside || n > 0 && len(kept) == 0 {
				t.Errorf("the state was set aside %v times, and %d files are kept", n, len(kept))
			}
		})
	}
}
