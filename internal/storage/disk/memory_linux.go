package disk

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path"
	"strconv"
	"strings"
)

// Memory returns how much memory this process may use, and how much of that it can
// still get. Both come from the machine, or from the tightest control group (v1 or v2)
// that the process is in, such as the one of its container or of its systemd unit.
func Memory() (total, free int64, err error) { return memoryOf(os.DirFS("/")) }

// groups says where a version of control groups keeps what it knows of memory.
type groups struct {
	root, limit, used string
	cached            [2]string // figures of memory.stat: files that are cached, which give way
}

var (
	groupsV1 = groups{"sys/fs/cgroup/memory", "memory.limit_in_bytes", "memory.usage_in_bytes", [2]string{"total_active_file", "total_inactive_file"}}
	groupsV2 = groups{"sys/fs/cgroup", "memory.max", "memory.current", [2]string{"active_file", "inactive_file"}}
)

// memoryOf is Memory for a machine with that root.
func memoryOf(root fs.FS) (total, free int64, err error) {
	err = figures(root, "proc/meminfo", map[string]*int64{"MemTotal:": &total, "MemAvailable:": &free})
	if err != nil {
		return 0, 0, err
	}
	total, free = total<<10, free<<10 // they are in kB
	own, _ := fs.ReadFile(root, "proc/self/cgroup")
	for line := range strings.Lines("0::/\n0:memory:/\n" + string(own)) {
		// hierarchy:controllers:path. A container often sees its own group as the root, whatever the path says.
		f := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(f) < 3 {
			continue
		}
		g := groupsV2
		if f[1] != "" {
			if g = groupsV1; !strings.Contains(","+f[1]+",", ",memory,") {
				continue
			}
		}
		for dir := path.Clean("/" + f[2]); ; dir = path.Dir(dir) {
			total, free = g.bound(root, path.Join(g.root, dir), total, free)
			if dir == "/" {
				break
			}
		}
	}
	return total, free, nil
}

// bound applies the limit of a control group, if it has one.
func (g *groups) bound(root fs.FS, dir string, total, free int64) (int64, int64) {
	limit, ok := number(root, path.Join(dir, g.limit))
	if !ok || limit >= total {
		return total, free
	}
	if used, ok := number(root, path.Join(dir, g.used)); ok {
		var active, inactive int64
		_ = figures(root, path.Join(dir, "memory.stat"), map[string]*int64{g.cached[0]: &active, g.cached[1]: &inactive})
		free = min(free, max(0, limit-max(0, used-active-inactive)))
	}
	return limit, min(free, limit)
}

// figures reads numbers from a file that has a name and a number in each line. Those it lacks stay as they are.
func figures(root fs.FS, file string, to map[string]*int64) error {
	b, err := fs.ReadFile(root, file)
	if err != nil {
		return err
	}
	for line := range bytes.Lines(b) {
		f := bytes.Fields(line)
		if len(f) < 2 || to[string(f[0])] == nil {
			continue
		}
		n, err := strconv.ParseInt(string(f[1]), 10, 64)
		if err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
		*to[string(f[0])] = n
	}
	return nil
}

// number reads a file that holds a number; it returns false if there is none, or the file holds a word.
func number(root fs.FS, file string) (int64, bool) {
	b, err := fs.ReadFile(root, file)
	if err != nil {
		return 0, false
	}
	n, err := strconv.ParseInt(string(bytes.TrimSpace(b)), 10, 64)
	return n, err == nil
}
