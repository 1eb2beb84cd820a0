package copier

import (
	"context"
	"fmt"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/service/mirror/layout"
	"github.com/klamm/klamm/internal/service/mirror/offsets"
)

// checkSkip returns an error unless a partition may continue at the original's start, which has passed it. Nobody can rely on a
// copy that has never been whole. Stream applications delete what they have read from their repartition topics, and Klamm what is
// finished from its queues, so nobody will miss those records either.
//
// A standby continues in any topic. A stop would bring no record back, and would hold up the offsets of every group that may
// write to the topic. Only a consumer of the copy has to be protected, because it would pass the gap without an error.
func (l *locator) checkSkip(ctx context.Context, p *partition, start int64) error {
	if mirrors.IsRepartition(p.id.Topic) {
		return nil
	}

	config, err := l.configs.of(ctx, l.From, p.id.Topic)
	p.skipsFinished = config.selfTrims

	switch {
	case p.isFirstCopy(), config.selfTrims:
		return nil
	case err != nil:
		return reading(err)
	case !l.Standby:
		return trimmedPast(p.next, start)
	}

	readers, err := l.readers()
	if err != nil {
		return fmt.Errorf("cannot find out who reads the copy: %w", err)
	}
	if group := readers[p.id.Topic]; group != "" {
		return stopBehind("%v, and group %s reads the copy", trimmedPast(p.next, start), group)
	}
	return nil
}

// findReaders returns a group that is reading each copy, if there is one.
func (l *locator) findReaders(ctx context.Context) (map[string]string, error) {
	ctx, cancel := context.WithTimeout(ctx, layout.Timeout)
	defer cancel()

	topics := map[string]*mirrors.Topic{}
	for _, p := range l.partitions {
		topics[p.id.Topic] = p.topic
	}
	return offsets.Readers(ctx, l.To, topics)
}

// noteSkip counts and returns the offsets that the original has deleted before they were copied. A first copy that is still
// empty misses none.
func (l *lane) noteSkip(p *partition) int64 {
	skipped := p.next - max(p.position, p.record.SkippedTo)
	if skipped <= 0 || p.position == 0 && p.isFirstCopy() {
		return 0
	}

	l.Skipped(skipped)
	l.Logger.Info("a mirror continues after offsets that the original has deleted", "event", "mirror_skipped",
		"topic", p.id.Topic, "partition", p.id.Index, "from", p.position, "to", p.next-1)
	return skipped
}

// findCutOff finds the open transactions of the copies that are about to skip offsets. Their markers may be among those, and they
// would hold up readers for ever. Aborting them hides nothing, since their records are deleted as the copy's start follows.
func (l *locator) findCutOff(ctx context.Context, starts layout.Answers[int64]) {
	var ids []mirrors.PartitionID
	for _, p := range l.pending() {
		p.cutOff = nil
		p.resets = false
		if !p.rewrites() && p.end > 0 && p.end < starts[p.id].Value {
			ids = append(ids, p.id)
		}
	}
	found := l.copies.OpenTransactions(ctx, ids)

	for _, p := range l.pending() {
		open, start := found[p.id], starts[p.id].Value
		switch {
		case open.Err != nil:
			p.fail(writing(open.Err))
		case len(open.Value) > 0 && p.end+int64(len(open.Value)) > start: // the markers would not fit
			p.resets = true
			if l.Standby { // emptying the copy would take it past the cut
				p.fail(trimmedPast(p.next, start))
			}
		default:
			p.cutOff = open.Value
		}
	}
}

func trimmedPast(next, start int64) error {
	return stopBehind("the original has deleted offsets %d to %d before they were copied", next, start-1)
}
