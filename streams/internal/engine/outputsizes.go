package engine

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// outputSize is the number of partitions that an output topic had at a time.
type outputSize struct {
	partitions int32
	at         time.Time
}

// partitions implements task.Env.Partitions. It asks the cluster again after a while, because partitions may be added.
func (p *producer) partitions(topic string) (int32, error) {
	known := p.sizes[topic]
	if time.Since(known.at) < choreInterval {
		return known.partitions, nil
	}

	p.outputs.prepare(topic) // which may create it
	partitions, err := p.s.in.outputPartitions(p.s.ctx, topic)
	if err != nil {
		return 0, err
	}
	if _, existed := p.s.topics.ids[topic]; partitions == 0 && existed {
		return 0, restartError{fmt.Errorf("topic %s was deleted", topic)}
	}
	if partitions == 0 {
		return 0, missingTopic(topic, "write")
	}

	if p.sizes == nil {
		p.sizes = map[string]outputSize{}
	}
	p.sizes[topic] = outputSize{partitions, time.Now()}
	return partitions, nil
}

// outputPartitions returns the size of a topic. It is 0 if the topic stays missing for a while.
func (in *Instance) outputPartitions(ctx context.Context, topic string) (partitions int32, err error) {
	q := kmsg.NewPtrMetadataRequest()
	q.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}

	began := time.Now()
	err = in.retry(ctx, "find the partitions of topic "+topic, func(ctx context.Context) error {
		resp, err := q.RequestWith(ctx, in.admin)
		if err != nil {
			return err
		}

		err = kerr.UnknownTopicOrPartition
		for _, t := range resp.Topics {
			partitions = int32(len(t.Partitions))
			if t.ErrorCode != 0 || partitions > 0 {
				err = kerr.ErrorForCode(t.ErrorCode)
			}
		}
		if errors.Is(err, kerr.UnknownTopicOrPartition) && time.Since(began) > requestTimeout {
			return nil
		}
		return err
	})
	return partitions, err
}
