package bulk

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/foundation/text"
)

// readNote reads the saved state of an earlier run. It returns false if there is none.
func readNote(name string, into any) (bool, error) {
	err := text.ReadSavedJSON(name, into)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, failure.Input(err, "%s is not the saved state of an earlier run", name)
	}
	return true, nil
}

// writeNote saves state. After a crash, the file has either the old or the new state.
func writeNote(name string, note any) error {
	b, err := json.MarshalIndent(note, "", "  ")
	if err != nil {
		return err
	}
	if err = app.WriteFile(name, append(b, '\n'), 0o644); err == nil {
		err = syncDir(filepath.Dir(name))
	}
	if err != nil {
		return failure.Input(err, "could not write %s", name)
	}
	return nil
}

// syncDir syncs a directory, so that new names in it survive a crash. It ignores systems that do not support this.
func syncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	err = d.Sync()
	if errors.Is(err, fs.ErrInvalid) || errors.Is(err, fs.ErrPermission) || errors.Is(err, errors.ErrUnsupported) {
		err = nil
	}
	return errors.Join(err, d.Close())
}
