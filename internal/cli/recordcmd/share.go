package recordcmd

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/kafka/sharemember"
)

// sharedAtOnce is how many records consume --share holds at a time.
const sharedAtOnce = 500

// asWorker consumes as a member of a share group. It acknowledges records once they are printed.
func (o *consuming) asWorker(ctx context.Context, c *cobra.Command, topics []string, sink *Sink) error {
	cl, err := o.app.Client(ctx, c, sharemember.ClientOption())
	if err != nil {
		return err
	}
	defer cl.Close()
	if _, err := records.LookUp(ctx, cl, topics); err != nil {
		return err
	}
	if err := checkShareVersion(ctx, cl); err != nil {
		return err
	}

	joining, cancel := context.WithTimeout(ctx, cl.Timeout)
	defer cancel()
	member, err := sharemember.Join(joining, cl.Client, sharemember.Options{Group: o.share, Topics: topics})
	if err != nil && ctx.Err() == nil {
		return records.WrapRead(err, topics, "could not join share group %s", o.share)
	} else if err != nil {
		return nil
	}
	defer member.Close() // which releases what was not printed

	limit := cmp.Or(o.count, math.MaxInt64)
	for ctx.Err() == nil && sink.Records < limit {
		wanted := int(min(limit-sink.Records, sharedAtOnce)) // others can have the rest
		fetched, err := member.Fetch(ctx, wanted)
		if err != nil {
			return err
		}
		if err := o.printShared(member, fetched[:min(int64(len(fetched)), limit-sink.Records)], sink); err != nil {
			return err
		}
	}

	return nil
}

// printShared accepts the records that it has printed.
func (o *consuming) printShared(member *sharemember.Member, fetched []*kgo.Record, sink *Sink) (err error) {
	printed := map[*kgo.Record]sharemember.Verdict{}
	for _, r := range fetched {
		if err = o.print(sink, r); err != nil {
			break
		}
		printed[r] = sharemember.Accept
	}
	if flushErr := sink.Flush(); flushErr != nil {
		return cmp.Or(err, flushErr)
	}

	if failed := slices.Collect(maps.Values(member.Acknowledge(printed))); len(failed) > 0 {
		o.app.Say("warning: share group %s may deliver %s again: %v",
			o.share, humanize.Count(len(failed), "printed record"), failed[0])
	}
	return err
}

// checkShareVersion fails if the cluster has share groups but has not turned them on, as after an upgrade.
func checkShareVersion(ctx context.Context, cl *client.Client) error {
	const feature = "share.version"
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "klamm", app.Version
	resp, err := client.Checked(req.RequestWith(ctx, cl))
	if err != nil || resp.FinalizedFeaturesEpoch < 0 {
		return nil // joining the group shows what is wrong
	}
	supported := slices.ContainsFunc(resp.SupportedFeatures, func(f kmsg.ApiVersionsResponseSupportedFeature) bool {
		return f.Name == feature
	})
	enabled := slices.ContainsFunc(resp.FinalizedFeatures, func(f kmsg.ApiVersionsResponseFinalizedFeature) bool {
		return f.Name == feature && f.MaxVersionLevel > 0
	})
	if enabled || !supported {
		return nil
	}
	return &failure.Error{
		Code: failure.CodeNotHere,
		What: "share groups are turned off in this cluster",
		Why:  "the feature level " + feature + " is 0; an upgrade does not raise it, so that you can roll back",
		Try:  "klamm kafka-features --bootstrap-server " + cl.Config.Brokers[0] + " upgrade --feature " + feature + "=1",
	}
}
