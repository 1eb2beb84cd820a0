package known

import (
	"errors"
	"strings"
	"testing"
)

func TestEveryDifferenceFromTheListFails(t *testing.T) {
	var out strings.Builder
	s := NewScore(&out, "# a reason\nknown\nmended\n\ntwice (2)\ngone\n")

	wrong := errors.New("wrong\nvalue")
	s.Add("good", nil)
	s.Add("known ", wrong)
	s.Add("mended", nil)
	s.Add("new", wrong)
	s.Add("twice", nil)
	s.Add("twice", wrong)
	s.Report("so-far")
	s.CheckAllRan()
	NewScore(&out, "").Report("empty")

	const want = `FAIL mended: it passes; remove it from known-failures
FAIL new: wrong value
FAIL so-far 2 pass, 2 fail as listed, 2 differ from the list
FAIL gone: there is no such case; remove it from known-failures
FAIL empty 0 pass, 0 fail as listed, 0 differ from the list
`
	if out.String() != want {
		t.Errorf("got:\n%swant:\n%s", &out, want)
	}
}
