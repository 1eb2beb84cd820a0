package disk

import (
	"testing"
	"testing/fstest"
)

func TestMemoryIsThatOfTheTightestControlGroup(t *testing.T) {
	const (
		kB      = 1 << 10
		machine = "MemTotal:       1000 kB\nMemFree:        100 kB\nMemAvailable:   800 kB\n"
		v1, v2  = "sys/fs/cgroup/memory/", "sys/fs/cgroup/"
		unit    = "system.slice/klamm.service/"
	)
	for _, c := range []struct {
		name        string
		files       map[string]string
		total, free int64
	}{
		{"a machine", nil, 1000 * kB, 800 * kB},
		{"a container without a limit", map[string]string{v2 + "memory.max": "max\n", v2 + "memory.current": "900000\n"}, 1000 * kB, 800 * kB},
		{"a container", map[string]string{v2 + "memory.max": "102400\n", v2 + "memory.current": "40960\n"}, 100 * kB, 60 * kB},
		{"a container that has read many files", map[string]string{v2 + "memory.max": "102400\n", v2 + "memory.current": "102400\n",
			v2 + "memory.stat": "anon 20480\nactive_file 40960\ninactive_file 30720\n"}, 100 * kB, 70 * kB},
		{"a full container", map[string]string{v2 + "memory.max": "102400\n", v2 + "memory.current": "112400\n",
			v2 + "memory.stat": "anon 102400\nactive_file 0\ninactive_file 0\n"}, 100 * kB, 0},
		{"a container on a machine that is full", map[string]string{"proc/meminfo": "MemTotal: 1000 kB\nMemAvailable: 5 kB\n",
			v2 + "memory.max": "102400\n", v2 + "memory.current": "0\n"}, 100 * kB, 5 * kB},
		{"a systemd unit", map[string]string{"proc/self/cgroup": "0::/" + unit + "\n", v2 + unit + "memory.max": "204800\n", v2 + unit + "memory.current": "102400\n"}, 200 * kB, 100 * kB},
		{"a unit in a tighter slice", map[string]string{"proc/self/cgroup": "0::/" + unit + "\n", v2 + unit + "memory.max": "204800\n", v2 + unit + "memory.current": "10240\n",
			v2 + "system.slice/memory.max": "102400\n", v2 + "system.slice/memory.current": "92160\n"}, 100 * kB, 10 * kB},
		{"a container, v1", map[string]string{"proc/self/cgroup": "11:cpu,cpuacct:/docker/1\n4:memory:/docker/1\n", v1 + "memory.limit_in_bytes": "102400\n",
			v1 + "memory.usage_in_bytes": "81920\n", v1 + "memory.stat": "cache 9\ntotal_active_file 10240\ntotal_inactive_file 10240\n"}, 100 * kB, 40 * kB},
		{"a unit, v1", map[string]string{"proc/self/cgroup": "4:memory:/" + unit + "\n0::/" + unit + "\n", v1 + "memory.limit_in_bytes": "9223372036854771712\n",
			v1 + unit + "memory.limit_in_bytes": "204800\n", v1 + unit + "memory.usage_in_bytes": "0\n"}, 200 * kB, 200 * kB},
	} {
		root := fstest.MapFS{"proc/meminfo": {Data: []byte(machine)}}
		for name, text := range c.files {
			root[name] = &fstest.MapFile{Data: []byte(text)}
		}
		if total, free, err := memoryOf(root); err != nil || total != c.total || free != c.free {
			t.Errorf("%s: %d total, %d free, %v; want %d and %d", c.name, total, free, err, c.total, c.free)
		}
	}
	if _, _, err := memoryOf(fstest.MapFS{}); err == nil {
		t.Error("no error where there is no /proc/meminfo")
	}
	if total, free, err := Memory(); err != nil || free <= 0 || total < free {
		t.Errorf("here: %d total, %d free, %v", total, free, err)
	}
}
