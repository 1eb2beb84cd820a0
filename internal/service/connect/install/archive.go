package install

import (
	"archive/tar"
	"archive/zip"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// An archive may unpack to maxExpansion times its size plus freeBytes, up to maxUnpackedBytes.
const (
	maxExpansion     = 20
	freeBytes        = 16 << 20
	maxUnpackedBytes = 4 << 30
	maxFiles         = 20_000
)

// unpacker writes the files of one archive. It never creates a link, so a local name cannot lead out of the folder.
type unpacker struct {
	folder    string
	bytesLeft int64
	files     int
}

// unpack extracts a ZIP or tar archive into a folder, or copies a jar there. It goes by the content, not the name.
func unpack(ctx context.Context, archive, folder string) error {
	file, err := os.Open(archive)
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}

	var head [262]byte
	if _, err := file.ReadAt(head[:], 0); err != nil && !errors.Is(err, io.EOF) {
		return err
	}

	u := &unpacker{folder: folder, bytesLeft: min(freeBytes+maxExpansion*info.Size(), maxUnpackedBytes)}
	switch {
	case string(head[:2]) == "\x1f\x8b":
		stream, err := gzip.NewReader(file)
		if err != nil {
			return damaged(err)
		}
		return u.unpackTar(ctx, stream)
	case string(head[257:]) == "ustar":
		return u.unpackTar(ctx, file)
	case string(head[:2]) == "PK":
		return u.unpackZip(ctx, file, info.Size())
	}
	return errors.New("it is not a JAR, ZIP or tar.gz file; check that the download was not an error page")
}

func (u *unpacker) unpackZip(ctx context.Context, file *os.File, size int64) error {
	archive, err := zip.NewReader(file, size)
	if err != nil {
		return damaged(err)
	}

	has := func(suffix string) bool {
		return slices.ContainsFunc(archive.File, func(f *zip.File) bool { return hasSuffix(f.Name, suffix) })
	}
	isJar := has(".class") && (hasSuffix(file.Name(), ".jar") || !has(".jar"))

	for _, entry := range archive.File {
		if err := errors.Join(ctx.Err(), checkEntry(entry.Name, entry.Mode())); err != nil {
			return err
		}
		content, err := entry.Open()
		if err != nil {
			return damaged(err)
		}

		if isJar || entry.Mode().IsDir() {
			err = u.copy(io.Discard, content) // for its checksum
		} else {
			err = u.write(entry.Name, content)
		}
		content.Close()
		if err != nil {
			return err
		}
	}

	if !isJar {
		return nil
	}

	// These characters would split a class path.
	name := strings.NewReplacer(":", "-", ";", "-").Replace(filepath.Base(file.Name()))
	u.bytesLeft = size
	return u.write(strings.TrimSuffix(name, ".jar")+".jar", file)
}

func (u *unpacker) unpackTar(ctx context.Context, stream io.Reader) error {
	archive := tar.NewReader(stream)
	for ctx.Err() == nil {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return u.copy(io.Discard, stream) // gzip's checksum is at the end
		} else if err != nil {
			return damaged(err)
		}

		mode := fs.ModeIrregular
		switch header.Typeflag {
		case tar.TypeXGlobalHeader:
			continue
		case tar.TypeDir:
			mode = fs.ModeDir
		case tar.TypeReg:
			mode = 0
		}

		err = checkEntry(header.Name, mode)
		if err == nil && mode.IsRegular() {
			err = u.write(header.Name, archive)
		}
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}

func (u *unpacker) write(name string, content io.Reader) error {
	u.files++
	if u.files > maxFiles {
		return fmt.Errorf("it has more than %d files, which no plugin needs", maxFiles)
	}

	// Windows writes backslashes, and macOS adds ._NAME.jar, which is no jar.
	name = strings.ReplaceAll(name, `\`, "/")
	if strings.HasSuffix(name, "/") || strings.HasPrefix(path.Base(name), "._") {
		return u.copy(io.Discard, content)
	}
	if first, _, _ := strings.Cut(path.Clean(name), "/"); first == addedDir {
		return fmt.Errorf("its entry %q has a name that Klamm reserves", name)
	}

	target := filepath.Join(u.folder, name)
	if err := os.MkdirAll(filepath.Dir(target), 0o755); err != nil {
		return err
	}
	file, err := os.OpenFile(target, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	return errors.Join(u.copy(file, content), file.Close())
}

func (u *unpacker) copy(w io.Writer, content io.Reader) error {
	n, err := io.Copy(w, io.LimitReader(content, u.bytesLeft+1))
	u.bytesLeft -= n
	if u.bytesLeft < 0 {
		return fmt.Errorf("it unpacks to more than %d times its size or %d GiB, which no plugin does",
			maxExpansion, maxUnpackedBytes>>30)
	}

	if _, ofFile := errors.AsType[*fs.PathError](err); err != nil && !ofFile {
		return damaged(err)
	}
	return err
}

// checkEntry refuses what could reach outside the folder on any system.
func checkEntry(name string, mode fs.FileMode) error {
	slashed := strings.ReplaceAll(name, `\`, "/")
	switch {
	case slashed == "/" && mode.IsDir(): // some tools list the root
	case !filepath.IsLocal(slashed) || strings.Index(slashed, ":") == 1:
		return fmt.Errorf("its entry %q reaches outside the plugin's folder; do not trust this archive", name)
	case !mode.IsRegular() && !mode.IsDir():
		return fmt.Errorf("its entry %q is a link or a device, which could reach outside the plugin's folder", name)
	}
	return nil
}

func damaged(err error) error {
	return fmt.Errorf("it is damaged or incomplete (%w); download it again", err)
}

// hasSuffix ignores the case of the name.
func hasSuffix(name string, suffixes ...string) bool {
	name = strings.ToLower(name)
	return slices.ContainsFunc(suffixes, func(suffix string) bool { return strings.HasSuffix(name, suffix) })
}
