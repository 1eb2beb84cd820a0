package nodeconfig

import (
	"fmt"
	"strings"
	"testing"
)

func TestWALDirsAreOneOrOneForEachLogDirectory(t *testing.T) {
	for dirs, want := range map[string]string{
		"":        `"" 0`,
		"w":       `"w" 3`,
		"v,w/,w":  `"w" 2`,
		"v,w":     "list one directory, or one for each",
		"b":       "part of the log directory b",
		"m/wal-1": "part of the log directory m",
	} {
		cfg, err := read(t, "node.id=1\nlog.dirs=a,b,c\nmetadata.log.dir=m\n", KeyWALDirs+"="+dirs)
		dir, sharers := cfg.WALDir("b")
		if got := fmt.Sprintf("%q %d %v", dir, sharers, err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", dirs, got, want)
		}
		if dir, _ := cfg.WALDir("m"); dir != "" {
			t.Errorf("%s: the directory of the metadata log uses %s", dirs, dir)
		}
	}
}
