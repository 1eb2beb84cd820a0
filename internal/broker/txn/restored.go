package txn

import "github.com/klamm/klamm/internal/protocol/metadata"

// LowestProducerID returns the lowest producer id that a cluster may give out. It is 0 unless the cluster comes from a
// restore point.
func LowestProducerID(image *metadata.Image) int64 {
	if restored := image.Backup().Restored; restored != nil {
		return restored.ProducerID
	}

	return 0
}

// PredatesRestore reports whether a producer id was given out before the cluster was restored. Such a producer may
// have committed transactions that the cluster lacks, in any epoch, so it is fenced for good.
func PredatesRestore(image *metadata.Image, producer int64) bool {
	return producer >= 0 && producer < LowestProducerID(image)
}

func (r *run) predatesRestore(producer int64) bool { return PredatesRestore(r.env.Image, producer) }
