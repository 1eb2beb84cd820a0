package install

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"syscall"

	"github.com/rogpeppe/go-internal/lockedfile"
)

const (
	stagingDir  = "klamm-staging"
	journalFile = "journal.json"
	writerLock  = "klamm-writer.lock"  // held for a whole transaction
	journalLock = "klamm-journal.lock" // held while a journal is applied, so that readers never wait for a download
)

// transaction changes several folders of a home, or none. It prepares them in the staging folder, and commits by
// writing a journal of renames there. Whoever finds a journal applies it; a staging folder without one is garbage.
type transaction struct {
	home    Home
	dir     string
	unlock  func() // nil in a dry run
	folders int
	steps   []step
}

// step replaces Target, a path in the home, with Staged, a name in the staging folder. Without Staged, it removes it.
type step struct {
	Target string `json:"target"`
	Staged string `json:"staged,omitempty"`
}

// begin waits for other transactions, and starts one. The caller must close it.
func (h Home) begin(ctx context.Context) (*transaction, error) {
	if h.Dir == "" {
		return nil, errNoHome
	}
	if err := os.MkdirAll(h.Dir, 0o755); err != nil {
		return nil, err
	}
	unlock, err := lock(ctx, h.path(writerLock))
	if err != nil {
		return nil, err
	}

	t := &transaction{home: h, dir: h.path(stagingDir), unlock: unlock}
	err = h.open()
	if err == nil {
		err = errors.Join(os.RemoveAll(t.dir), os.Mkdir(t.dir, 0o755))
	}
	if err != nil {
		unlock()
		return nil, err
	}
	return t, nil
}

// beginDryRun starts a transaction in a temporary directory. It must not be committed.
func (h Home) beginDryRun(context.Context) (*transaction, error) {
	dir, err := os.MkdirTemp("", stagingDir)
	return &transaction{home: h, dir: dir}, err
}

// newFolder returns an empty folder that lasts until the transaction is closed.
func (t *transaction) newFolder() (string, error) {
	t.folders++
	dir := filepath.Join(t.dir, strconv.Itoa(t.folders))
	return dir, os.Mkdir(dir, 0o755)
}

// put plans to replace target with a folder from newFolder. No two steps may have the same target.
func (t *transaction) put(target, folder string, record any) error {
	t.steps = append(t.steps, step{Target: target, Staged: filepath.Base(folder)})
	return writeJSON(filepath.Join(folder, recordFile), record)
}

func (t *transaction) remove(target string) { t.steps = append(t.steps, step{Target: target}) }

func (t *transaction) commit() error {
	if err := t.writeJournal(); err != nil {
		return err
	}
	return t.home.applyJournal()
}

func (t *transaction) writeJournal() error {
	layout := filepath.Join(t.dir, layoutFile)
	draft := filepath.Join(t.dir, "draft.json")
	err := errors.Join(os.WriteFile(layout, []byte(layoutVersion+"\n"), 0o644), writeJSON(draft, t.steps))
	if err != nil {
		return err
	}

	// The journal must not survive a power failure without the files that it names.
	err = filepath.WalkDir(t.dir, func(path string, _ fs.DirEntry, err error) error {
		return errors.Join(err, syncPath(path))
	})
	if err != nil {
		return err
	}

	if err := rename(layout, t.home.path(layoutFile)); err != nil {
		return err
	}
	return rename(draft, filepath.Join(t.dir, journalFile))
}

func (t *transaction) close() {
	if isMissing(filepath.Join(t.dir, journalFile)) {
		os.RemoveAll(t.dir) // the next transaction tries again
	}
	if t.unlock != nil {
		t.unlock()
	}
}

// applyJournal completes a committed transaction, if there is one.
func (h Home) applyJournal() error {
	journal := h.path(stagingDir, journalFile)
	if isMissing(journal) {
		return nil
	}

	incomplete := func(err error) error {
		return fmt.Errorf("a change to %s is incomplete: %w; to complete it, run klamm connect plugins add", h.Dir, err)
	}
	unlock, err := lockedfile.MutexAt(h.path(journalLock)).Lock()
	if err != nil {
		return incomplete(err)
	}
	defer unlock()

	var steps []step
	if err := readJSON(journal, &steps); errors.Is(err, fs.ErrNotExist) {
		return nil // another process was faster
	} else if err != nil {
		return err
	}

	for i, s := range steps {
		if err := h.applyStep(s, h.path(stagingDir, "old-"+strconv.Itoa(i))); err != nil {
			return incomplete(err)
		}
	}
	return os.Remove(journal)
}

// applyStep can be repeated after an interruption at any point. It moves what it replaces to trash.
func (h Home) applyStep(s step, trash string) error {
	if !filepath.IsLocal(s.Target) {
		return fmt.Errorf("the journal names %q, which is outside the directory", s.Target)
	}
	target := h.path(s.Target)
	staged := h.path(stagingDir, s.Staged)
	if isMissing(staged) {
		return nil
	}

	err := rename(target, trash)
	if errors.Is(err, syscall.EXDEV) {
		err = os.RemoveAll(target) // overlayfs cannot rename a folder of an image's earlier layer
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if s.Staged == "" {
		return nil
	}

	if err := os.MkdirAll(filepath.Dir(target), 0o755); err != nil {
		return err
	}
	return rename(staged, target)
}

// lock waits for a lock file. The system call cannot be interrupted, so its goroutine may outlive ctx.
func lock(ctx context.Context, path string) (unlock func(), err error) {
	locked := make(chan func())
	failed := make(chan error, 1)
	go func() {
		unlock, err := lockedfile.MutexAt(path).Lock()
		if err != nil {
			failed <- err
			return
		}
		select {
		case locked <- unlock:
		case <-ctx.Done():
			unlock()
		}
	}()

	select {
	case unlock = <-locked:
	case err = <-failed:
	case <-ctx.Done():
		err = fmt.Errorf("wait for another command that holds %s: %w", path, ctx.Err())
	}
	return unlock, err
}

// rename renames durably.
func rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return syncPath(filepath.Dir(to))
}

func syncPath(path string) error {
	flag := os.O_RDONLY
	if runtime.GOOS == "windows" { // it syncs only files, and only those that are open for writing
		if info, err := os.Stat(path); err != nil || info.IsDir() {
			return err
		}
		flag = os.O_RDWR
	}

	file, err := os.OpenFile(path, flag, 0)
	if err != nil {
		return err
	}
	return errors.Join(file.Sync(), file.Close())
}

func isMissing(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}
