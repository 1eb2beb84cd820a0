package recordcmd

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/records"
)

// Selection holds the flags that select which records of a topic a command reads.
type Selection struct {
	// Partitions are the values of -p. None means all partitions.
	Partitions []int32
	// Skips counts what --skip-unreadable skips.
	records.Skips

	isolation string
}

// Flags adds the flags to a command. isolation is the default of --isolation.
func (s *Selection) Flags(c *cobra.Command, isolation string) {
	f := c.Flags()
	f.Int32SliceVarP(&s.Partitions, "partitions", "p", nil, "only these partitions, such as 0,1")
	f.Lookup("partitions").DefValue = ""
	f.StringVar(&s.isolation, "isolation", isolation, "isolation level: read_uncommitted or read_committed")
	_ = c.RegisterFlagCompletionFunc("isolation", app.CompleteValues("read_uncommitted", "read_committed"))
	f.BoolVar(&s.Allowed, "skip-unreadable", false, "skip records that cannot be read, and exit with code 7")
}

// Committed reports whether --isolation is read_committed.
func (s *Selection) Committed(c *cobra.Command) (bool, error) {
	switch strings.ReplaceAll(s.isolation, "-", "_") {
	case "read_committed", "committed":
		return true, nil
	case "read_uncommitted", "uncommitted":
		return false, nil
	}
	return false, app.Usage(c, "--isolation %s: must be read_uncommitted or read_committed", s.isolation)
}
