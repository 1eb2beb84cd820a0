package impact

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/queue"
)

const (
	keyPolicy    = "cleanup.policy"
	keyRetention = "retention.ms"
	keyBytes     = "retention.bytes"
	// keyDurable is a key that only Klamm's topics have.
	keyDurable = "flush.before.ack"
)

// retentionCheck is the default of log.retention.check.interval.ms.
const retentionCheck = 5 * time.Minute

// Lookup returns the value that applies to a topic. isKnown is false if the brokers do not show it.
type Lookup func(key string) (value string, isKnown bool)

// Loss says which records a topic can lose that it would have kept before. An unknown value counts as the worst one.
func Loss(before, after Lookup) string {
	getsPolicy := func(policy string) bool {
		_, isKnown := after(keyPolicy)
		return !isKnown || after.hasPolicy(policy)
	}

	var lost []string
	limit := func(key, what string, didApply bool) {
		old, exists := before(key)
		if !didApply {
			old = "-1"
		}

		if next, isKnown := after(key); exists && !isKnown {
			lost = append(lost, fmt.Sprintf("%s beyond the default of %s, which the brokers do not show", what, key))
		} else if exists && isTighter(next, old) {
			lost = append(lost, fmt.Sprintf("%s beyond %s=%s", what, key, next))
		}
	}

	if getsPolicy("delete") {
		limit(keyRetention, "records", before.hasPolicy("delete"))
		limit(keyBytes, "records", before.hasPolicy("delete"))
	}
	if getsPolicy("compact") && before.hasPolicy("compact") {
		limit("delete.retention.ms", "tombstones", true)
		limit("min.compaction.lag.ms", "replaced records", true)
	} else if getsPolicy("compact") {
		lost = append(lost, "all records except the last of each key, by compaction")
	}

	if after.isTrue(queue.KeyEnable) {
		limit(queue.KeyKeepFinished, "finished jobs", before.isTrue(queue.KeyEnable))
	}
	if before.isTrue("remote.storage.enable") && !after.isTrue("remote.storage.enable") {
		lost = append(lost, "the records in tiered storage")
	}
	return strings.Join(lost, "; ")
}

// shortensRetention reports whether records expire sooner than before.
func shortensRetention(before, after Lookup) bool {
	old, _ := before(keyRetention)
	next, isKnown := after(keyRetention)
	if !before.hasPolicy("delete") {
		old = "-1"
	}
	return isKnown && after.hasPolicy("delete") && isTighter(next, old)
}

// expiry says when the records go that are already beyond a topic's new retention. They go with their segment, once its newest
// record has expired too. Klamm closes that segment at the next check, while Apache Kafka keeps appending to it.
func expiry(topic Lookup, retentionMs int64) string {
	if _, isKlamm := topic(keyDurable); !isKlamm {
		return "each goes once its whole segment has expired"
	}

	retention := time.Duration(retentionMs) * time.Millisecond
	return "deletion begins at the next retention check, and takes up to " + humanize.Duration(retention+retentionCheck)
}

func (l Lookup) hasPolicy(policy string) bool {
	value, _ := l(keyPolicy)
	return slices.Contains(config.SplitList(value), policy)
}

// number returns 0 for a value that is unknown or no number.
func (l Lookup) number(key string) int64 {
	value, _ := l(key)
	n, _ := strconv.ParseInt(strings.TrimSpace(value), 10, 64)
	return n
}

// keeping returns l with the old value of one key.
func (l Lookup) keeping(before Lookup, kept string) Lookup {
	return func(key string) (string, bool) {
		if key == kept {
			return before(key)
		}
		return l(key)
	}
}

func (l Lookup) isTrue(key string) bool {
	value, _ := l(key)
	return strings.EqualFold(strings.TrimSpace(value), "true")
}

// isTighter compares two limits. A negative one means no limit, and brokers refuse values that are not numbers.
func isTighter(next, old string) bool {
	x, err := strconv.ParseInt(strings.TrimSpace(next), 10, 64)
	y, _ := strconv.ParseInt(strings.TrimSpace(old), 10, 64)
	return err == nil && x >= 0 && (y < 0 || x < y)
}
