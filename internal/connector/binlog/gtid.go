package binlog

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// GTID names a transaction on every server that has it.
type GTID struct {
	// Source is the UUID of a MySQL server, or MariaDB's replication domain.
	Source   string
	Sequence uint64
	// ServerID is part of MariaDB's GTIDs only.
	ServerID int64
	MariaDB  bool
}

// String returns the GTID as its server spells it.
func (g GTID) String() string {
	if g.MariaDB {
		return g.Source + "-" + strconv.FormatInt(g.ServerID, 10) + "-" + strconv.FormatUint(g.Sequence, 10)
	}
	return g.Source + ":" + strconv.FormatUint(g.Sequence, 10)
}

// GTIDSet holds the transactions up to a position. MySQL lists ranges for each server, and MariaDB the last GTID of each domain.
type GTIDSet map[string]*sourceSet

type sourceSet struct {
	last   GTID
	ranges [][2]uint64
	// tagged is the rest of MySQL's text from the first tag on.
	tagged string
}

// ParseGTIDSet parses a set of either server.
func ParseGTIDSet(text string) (GTIDSet, error) {
	set := GTIDSet{}
	for _, entry := range strings.Fields(strings.ReplaceAll(text, ",", " ")) {
		source, rest, isMySQL := strings.Cut(entry, ":")
		if !isMySQL {
			var domain uint32
			g := GTID{MariaDB: true}
			if _, err := fmt.Sscanf(entry, "%d-%d-%d", &domain, &g.ServerID, &g.Sequence); err != nil {
				return nil, fmt.Errorf("%q is not a GTID", entry)
			}
			g.Source = fmt.Sprint(domain)
			set.Add(g)
			continue
		}
		s := set.of(source)
		for rest != "" {
			part, next, _ := strings.Cut(rest, ":")
			from, to, _ := strings.Cut(part, "-")
			first, firstErr := strconv.ParseUint(from, 10, 63)
			last, lastErr := strconv.ParseUint(cmp.Or(to, from), 10, 63)
			if firstErr != nil || lastErr != nil {
				s.tagged += ":" + rest
				break
			}
			s.add(first, last)
			rest = next
		}
	}
	return set, nil
}

func (set GTIDSet) of(source string) *sourceSet {
	if set[source] == nil {
		set[source] = &sourceSet{}
	}
	return set[source]
}

// Add adds a transaction.
func (set GTIDSet) Add(g GTID) {
	if s := set.of(g.Source); g.MariaDB {
		s.last = g
	} else {
		s.add(g.Sequence, g.Sequence)
	}
}

// add keeps the ranges sorted, and merges the ones that touch.
func (s *sourceSet) add(first, last uint64) {
	i := 0
	for i < len(s.ranges) && s.ranges[i][1]+1 < first {
		i++
	}
	j := i
	for ; j < len(s.ranges) && s.ranges[j][0] <= last+1; j++ {
		first, last = min(first, s.ranges[j][0]), max(last, s.ranges[j][1])
	}
	s.ranges = slices.Replace(s.ranges, i, j, [2]uint64{first, last})
}

// String returns the set as Debezium stores it.
func (set GTIDSet) String() string {
	var entries []string
	for _, source := range slices.Sorted(maps.Keys(set)) {
		s, text := set[source], source
		if s.last.MariaDB {
			text = s.last.String()
		}
		for _, r := range s.ranges {
			text += fmt.Sprintf(":%d-%d", r[0], r[1])
		}
		entries = append(entries, text+s.tagged)
	}
	return strings.Join(entries, ",")
}
