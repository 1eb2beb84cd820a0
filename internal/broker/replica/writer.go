package replica

import (
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// writer says who may append to a partition. A mirror topic has the offsets of a topic in another cluster, so only its
// mirror may. It changes under the lock of appends, so that no mirrored batch follows a producer's first record.
type writer struct {
	mirror    string // empty if producers may
	promoting bool
	standby   bool
	epoch     int32 // the lowest one of the mirror that may append
	clean     bool  // the log is known to have no open mirrored transaction
}

// writerOf returns the writer that a topic's options name.
func writerOf(o *commitlog.Options) writer {
	return writer{mirror: o.Mirror, promoting: o.Promoting, standby: o.Standby, epoch: o.MirrorEpoch}
}

// refuseProducer returns why producers cannot append to the topic, or nil.
func (w *writer) refuseProducer(topic string) error {
	switch {
	case w.mirror == "":
		return nil
	case w.promoting: // all clients retry after this code, and know that nothing was written
		return code.Errorf(code.NotEnoughReplicas, "mirror %s is being promoted, and topic %s accepts records after that",
			w.mirror, topic)
	case mirroring.IsImport(w.mirror):
		return code.Errorf(code.PolicyViolation, "topic %s is read-only until its import or replay with --keep-offsets is "+
			"complete; if that was interrupted, run it again", topic)
	default:
		return code.Errorf(code.PolicyViolation, "topic %s is a read-only copy that mirror %s writes; "+
			"produce to its source, or make it writable with: klamm mirror promote %[2]s", topic, w.mirror)
	}
}

// admit reports whether an entry of this cluster is written to a mirror topic, and otherwise sets its result. Only the
// marker of a transaction from before the topic became a mirror is, and not even that in a standby: there the source ends
// the transaction, and a marker of this cluster would take the offset of the source's next batch.
func (w *writer) admit(e *commitlog.Entry, log *commitlog.Log, id commitlog.ID) bool {
	if !e.Marker {
		e.Err = w.refuseProducer(id.Topic)
		return false
	}

	producer := record.Batch(e.Records).ProducerID()
	if mirroring.IsMirrored(producer) {
		e.Err = code.Errorf(code.PolicyViolation, "the transaction of producer %d in %s-%d is a copy that mirror %s makes; "+
			"end it in the source cluster", producer, id.Topic, id.Partition, w.mirror)
		return false
	}

	if _, open := log.Producers().OpenTransaction(producer); !open {
		e.LastOffset = log.Bounds().End - 1 // it may repeat a marker that is not committed yet
		return false
	}

	// A standby must not acknowledge the marker that it leaves out. If the topic became writable again without the source's
	// marker, the producer's next one would decide this transaction too. The coordinator asks again until either has happened.
	if w.standby {
		e.Err = code.Errorf(code.PolicyViolation, "the transaction of producer %d in %s-%d ends once mirror %s is reversed, "+
			"or the topic is writable again", producer, id.Topic, id.Partition, w.mirror)
	}
	return !w.standby
}

// continueOwn gives mirrored batches the producer ids of this cluster if they continue its open transactions.
//
// A primary that has become a standby has the transactions that were open at the cut under their own ids. Its former standby
// has them with mirroring.ProducerBit, and so have the markers that come back. Readers match a marker to its records by the id,
// so those would stay open forever. The other cluster may have a producer of its own with the same id, but it has ended all
// mirrored transactions before it accepted that one's records. So the first marker is the last batch to change.
func (w *writer) continueOwn(batches []byte, log *commitlog.Log) {
	if !w.standby {
		return
	}

	own := map[int64]bool{} // by the ids that come back
	for _, t := range log.Producers().OpenTransactions() {
		if !mirroring.IsMirrored(t.Producer) {
			own[t.Producer|mirroring.ProducerBit] = true
		}
	}

	for rest := batches; len(rest) > 0 && len(own) > 0; {
		var b record.Batch
		b, rest, _ = record.Next(rest) // prepareMirrored has checked them

		if id := b.ProducerID(); own[id] && b.IsTransactional() {
			b.SetProducerID(id &^ mirroring.ProducerBit)
			if b.IsControl() {
				delete(own, id)
			}
		}
	}
}

// checkMirror returns why a mirror cannot append to the topic, or nil.
func (w *writer) checkMirror(a mirroring.Append, topic string) error {
	switch mirror := a.Mirror; {
	case w.mirror == "":
		return code.Errorf(code.PolicyViolation, "mirror %q cannot write to topic %s, which has no %s; it may have been promoted",
			mirror, topic, mirroring.KeyName)
	case w.mirror != mirror:
		return code.Errorf(code.PolicyViolation, "mirror %q cannot write to topic %s, which belongs to mirror %q",
			mirror, topic, w.mirror)
	case a.Epoch < w.epoch:
		return code.Errorf(code.PolicyViolation, "mirror %q cannot write to topic %s in epoch %d, because %s is %d; "+
			"a failover has begun since", mirror, topic, a.Epoch, mirroring.KeyEpoch, w.epoch)
	}
	return nil
}
