package run

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// unmapInitializers takes the binary's read-only pages out of this process's resident set. Every linked package has just run
// its initializers, and a node never needs most of their pages again. The pages stay in the page cache until the system wants
// the memory, and those that the node does use are mapped again.
func unmapInitializers() {
	binary, err := os.Executable()
	if err != nil {
		return
	}
	smaps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		return
	}

	for _, m := range unchangedMappings(string(smaps), binary) {
		_, _, _ = unix.Syscall(unix.SYS_MADVISE, m.start, m.end-m.start, unix.MADV_DONTNEED) // they may as well stay
	}
}

// mapping is a range of addresses.
type mapping struct{ start, end uintptr }

// unchangedMappings returns the read-only mappings of a file that have only the file's own pages. A loader or a debugger may
// have changed a page before it became read-only. That page is anonymous, and dropping it would undo the change.
func unchangedMappings(smaps, file string) (list []mapping) {
	var current mapping
	readOnly := false

	for line := range strings.Lines(smaps) {
		fields := strings.Fields(line)
		switch {
		case len(fields) < 2:
		case !strings.HasSuffix(fields[0], ":"): // it begins a mapping
			_, err := fmt.Sscanf(fields[0], "%x-%x", &current.start, &current.end)
			readOnly = err == nil && !strings.Contains(fields[1], "w") && len(fields) > 5 && strings.Join(fields[5:], " ") == file
		case fields[0] == "Anonymous:" || fields[0] == "Swap:":
			readOnly = readOnly && fields[1] == "0"
		case fields[0] == "VmFlags:" && readOnly: // it ends one
			list = append(list, current)
		}
	}
	return list
}
