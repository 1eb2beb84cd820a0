package tiering

import (
	"fmt"
	"path"
	"strconv"
	"strings"
	"time"
)

// Mark is an empty object by which a broker shows that its cluster runs. Each renewal has a new key.
type Mark struct {
	Cluster string
	Broker  int32
	// Process is the incarnation id of the broker's process.
	Process string
	// Interval is the longest time until the next renewal.
	Interval time.Duration
	Sequence int64
}

// MarksOf returns the prefix of a cluster's marks.
func MarksOf(cluster string) string { return cluster + "/marks/" }

// String returns the key.
func (m Mark) String() string {
	return fmt.Sprintf("%s%d.%s.%d.%020d", MarksOf(m.Cluster), m.Broker, m.Process, m.Interval.Milliseconds(), m.Sequence)
}

// ParseMark reads the key of a mark. It reports false for any other key.
func ParseMark(key string) (Mark, bool) {
	parts := strings.Split(path.Base(key), ".")
	if len(parts) != 4 {
		return Mark{}, false
	}

	cluster, _, _ := strings.Cut(key, "/")
	m := Mark{
		Cluster:  cluster,
		Broker:   int32(number(parts[0])),
		Process:  parts[1],
		Interval: time.Duration(int32(number(parts[2]))) * time.Millisecond,
		Sequence: number(parts[3]),
	}
	return m, m.String() == key
}

// Claim is an empty object by which a restored partition says that it has taken over the objects of its source.
type Claim struct {
	Source    Home
	Partition int32
	Owner     Home
	// End is the offset after the last record that the owner has adopted. It deletes no object with a later one.
	End int64
}

// ClaimsOf returns the prefix of all claims to a cluster's partitions.
func ClaimsOf(cluster string) string { return cluster + "/owners/" }

// Claims returns the prefix of the claims to a partition.
func (h Home) Claims(partition int32) string {
	return fmt.Sprintf("%s%s/%d/", ClaimsOf(h.Cluster()), path.Base(string(h)), partition)
}

// String returns the key.
func (c Claim) String() string {
	return fmt.Sprintf("%s%s/%d", c.Source.Claims(c.Partition), c.Owner, c.End)
}

// ParseClaim reads the key of a claim. It reports false for any other key.
func ParseClaim(key string) (Claim, bool) {
	parts := strings.Split(key, "/")
	if len(parts) != 7 {
		return Claim{}, false
	}

	c := Claim{
		Source:    Home(parts[0] + "/" + parts[2]),
		Partition: int32(number(parts[3])),
		Owner:     Home(parts[4] + "/" + parts[5]),
		End:       number(parts[6]),
	}
	return c, c.String() == key
}

// number returns the number in a part of a key. Callers notice any other text when they print the key again.
func number(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}

// Watch tells from a cluster's activity over time whether it runs. The zero value has seen nothing.
type Watch struct {
	latest string
	goneAt time.Time
	// Running says that the cluster has written since the watch began, and does not count as gone yet.
	Running bool
}

// Observe takes the present activity, and returns how long the cluster has to stay silent until it counts as gone.
func (w *Watch) Observe(a Activity, now time.Time) time.Duration {
	goneAt := now.Add(time.Duration(a.WaitMs) * time.Millisecond)
	switch {
	case w.goneAt.IsZero():
	case a.Latest != w.latest:
		w.Running = true
	case w.goneAt.Before(goneAt): // an object with a time in the future does not prolong the wait
		goneAt = w.goneAt
	}
	w.latest, w.goneAt = a.Latest, goneAt

	wait := max(0, goneAt.Sub(now))
	w.Running = w.Running && wait > 0
	return wait
}
