package java

import (
	"os"

	"golang.org/x/sys/unix"
)

// memoryFile returns a file that is on no disk, and the path at which a child finds it as the first of its ExtraFiles.
// Each open of that path reads from the beginning. The file is nil if the system does not allow it.
func memoryFile(name, content string) (file *os.File, path string) {
	fd, err := unix.MemfdCreate(name, unix.MFD_CLOEXEC)
	if err != nil {
		return nil, ""
	}

	file = os.NewFile(uintptr(fd), name)
	if _, err := file.WriteString(content); err != nil || file.Chmod(0o400) != nil {
		_ = file.Close() // nobody has read it
		return nil, ""
	}

	return file, "/proc/self/fd/3"
}
