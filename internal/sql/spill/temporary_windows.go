package spill

import (
	"crypto/rand"
	"os"
	"path/filepath"

	"golang.org/x/sys/windows"
)

// createTemporary returns a file that lasts as long as it is open.
func createTemporary(dir string) (*os.File, error) {
	const flags = os.O_RDWR | os.O_CREATE | os.O_EXCL | windows.O_FILE_FLAG_DELETE_ON_CLOSE

	return os.OpenFile(filepath.Join(dir, "klamm-spill-"+rand.Text()), flags, 0o600)
}
