package postgres

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/connect"
)

// managedNote is a line in the comment on a publication that the connector has created.
const managedNote = "Klamm adds the captured tables to this publication."

// commented is a publication with its comment. A slot can have no comment, so a line there says whose it is. That outlasts a
// pause, and holds across clusters.
type commented struct {
	Name, Comment string
	Owned         bool
}

func (s *server) readComments(ctx context.Context) ([]commented, error) {
	return query[commented](ctx, s.conn, "the comments on the publications", `
		SELECT pubname, coalesce(obj_description(oid, 'pg_publication'), ''),
			pg_has_role(pubowner, 'USAGE') AND NOT pg_is_in_recovery()
		FROM pg_publication ORDER BY oid`)
}

// claimPrefix is followed by the quoted name of the slot's connector.
func (s *server) claimPrefix() string {
	return "The slot " + s.Config.String(keySlot) + " belongs to the connector "
}

// refuseForeignSlot is for a connector that finds its slot, and has no offset to show that it has read it. Each of two readers
// would miss the changes that the other has confirmed.
func (s *server) refuseForeignSlot(ctx context.Context) error {
	publications, err := s.readComments(ctx)
	if err != nil {
		return err
	}

	var refusal error
	for _, p := range publications {
		for _, line := range commentLines(p.Comment) {
			owner, isClaim := strings.CutPrefix(line, s.claimPrefix())
			if owner == strconv.Quote(s.Name) {
				return nil
			}

			if isClaim {
				const format = "the replication slot %s belongs to the connector %s; choose another name; " +
					"if that connector is gone, drop the slot, or remove its line from the comment on the publication %s"
				reason := fmt.Sprintf(format, s.Config.String(keySlot), owner, quote(p.Name))
				refusal = &connect.KeyError{Key: keySlot, Reason: reason}
			}
		}
	}
	return refusal
}

// claimSlot notes that the slot is this connector's, as far as the user may comment on the publications.
func (s *server) claimSlot(ctx context.Context) error {
	publications, err := s.readComments(ctx)
	if err != nil {
		return err
	}

	claim := s.claimPrefix() + strconv.Quote(s.Name)
	for _, p := range publications {
		isOurs := p.Name == s.Config.String(keyPublication)
		lines := slices.DeleteFunc(commentLines(p.Comment), func(line string) bool {
			return strings.HasPrefix(line, s.claimPrefix()) && !(isOurs && line == claim)
		})
		if isOurs && !slices.Contains(lines, claim) {
			lines = append(lines, claim)
		}
		if !p.Owned || strings.Join(lines, "\n") == p.Comment {
			continue
		}

		// The user's transactions may be read-only, and capturing needs no comment.
		err := wrap("note the slot's connector", s.conn.PgConn().Exec(ctx, commentOn(p.Name, lines)).Close())
		if connect.IsRetriable(err) {
			return err
		}
	}
	return nil
}

func commentLines(comment string) []string {
	if comment == "" {
		return nil
	}

	return strings.Split(comment, "\n")
}

func commentOn(publication string, lines []string) string {
	comment := strings.ReplaceAll(strings.Join(lines, "\n"), "'", "''")
	return "COMMENT ON PUBLICATION " + quote(publication) + " IS '" + comment + "'"
}
