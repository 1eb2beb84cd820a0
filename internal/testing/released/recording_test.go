package released

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Recorded data must neither expire nor fall due, so all its times are fixed or distant.
const (
	// recordedAt is the timestamp of records, in milliseconds since 1970.
	recordedAt = 1798000000000
	// decades is a retention or a delay that outlasts the recordings, in milliseconds.
	decades = 18000 * 24 * 3600 * 1000
)

// recording is a kind of data that a release writes, and that all later ones must open.
type recording struct {
	// name is part of the names of the archives. It is empty for the data of a plain node.
	name string
	// since is the first release that has this kind.
	since string
	// until is the last release that can write it, or empty.
	until string
	// stoppedOnly says that no killed node is recorded. The names of the archives then have no ending.
	stoppedOnly bool
	// write starts a node, gives it the data, and ends it with a signal.
	write func(p *program, ending os.Signal)
}

// each calls check with what each release has left after each ending. With -record, it writes the archives instead.
func (r recording) each(t *testing.T, check func(*program)) {
	// Until a kind is released, this version writes it. That proves the test before anything is recorded.
	if releases[r.since] == "" && *record == "" {
		archive := filepath.Join(t.TempDir(), "unreleased.zip")
		r.save(t, os.Kill, archive)
		check(unpack(t, archive))
	}

	for release := range releases {
		if slices.Compare(numbersOf(t, release), numbersOf(t, r.since)) < 0 {
			continue
		}
		if r.until != "" && slices.Compare(numbersOf(t, release), numbersOf(t, r.until)) > 0 {
			continue
		}

		for ending, signal := range endings {
			if r.stoppedOnly && signal == os.Kill {
				continue
			}

			archive := r.archive(release, ending)
			t.Run(release+"-"+ending, func(t *testing.T) {
				switch *record {
				case "":
					p := unpack(t, archive)
					p.release = release
					check(p)
				case release:
					r.save(t, signal, archive)
				}
			})
		}
	}
}

// save writes the data to a new directory, and packs that.
func (r recording) save(t *testing.T, ending os.Signal, archive string) {
	p := newProgram(t)
	r.write(p, ending)
	p.pack(archive)
}

// archive returns the path of what a release has left after an ending.
func (r recording) archive(release, ending string) string {
	parts := []string{release, releases[release]}
	if r.name != "" {
		parts = append(parts, r.name)
	}
	if !r.stoppedOnly {
		parts = append(parts, ending)
	}

	return "testdata/data/" + strings.Join(parts, "-") + ".zip"
}

func numbersOf(t *testing.T, release string) []int {
	var major, minor int
	_, err := fmt.Sscanf(release, "%d.%d", &major, &minor)
	must(t, err)

	return []int{major, minor}
}

// do runs command lines that have to succeed. Their arguments have no spaces.
func (p *program) do(lines ...string) {
	p.t.Helper()
	for _, line := range lines {
		p.output(strings.Fields(line)...)
	}
}

// read returns the text of a file in the program's directory.
func (p *program) read(name string) string {
	text, err := os.ReadFile(filepath.Join(p.dir, name))
	must(p.t, err)

	return string(text)
}

// expect reports a difference between two lists.
func (p *program) expect(what string, got, want []string) {
	p.t.Helper()
	if !slices.Equal(got, want) {
		p.t.Errorf("%s:\n got %q\nwant %q", what, got, want)
	}
}
