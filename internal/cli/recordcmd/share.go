package recordcmd

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/records"
)

// asWorker consumes as a member of a share group. It acknowledges records once they are printed.
func (o *consuming) asWorker(ctx context.Context, c *cobra.Command, topics []string, sink *Sink) error {
	a := o.app
	opts := []kgo.Opt{kgo.ShareGroup(o.share), kgo.ConsumeTopics(topics...), kgo.FetchMaxWait(records.FetchWait)}
	if o.count > 0 { // others can have the rest
		opts = append(opts, kgo.ShareMaxRecords(int32(min(o.count, math.MaxInt32))), kgo.ShareMaxRecordsStrict())
	}
	cl, err := a.Client(ctx, c, opts...)
	if err != nil {
		return err
	}
	defer cl.Close()
	if _, err := records.LookUp(ctx, cl, topics); err != nil {
		return err
	}
	err = checkShareVersion(ctx, cl)
	for err == nil && ctx.Err() == nil && (o.count == 0 || sink.Records < o.count) {
		fetches := cl.PollFetches(ctx)
		fetches.EachError(func(_ string, _ int32, ferr error) {
			if !errors.Is(ferr, context.Canceled) && !errors.Is(ferr, context.DeadlineExceeded) {
				err = cmp.Or(err, ferr)
			}
		})
		var printed []*kgo.Record
		fetches.EachRecord(func(r *kgo.Record) {
			if err == nil && (o.count == 0 || sink.Records < o.count) {
				if err = sink.Print(r); err == nil {
					printed = append(printed, r)
				}
			}
		})
		if ferr := sink.Flush(); ferr != nil {
			err = cmp.Or(err, ferr)
			printed = nil
		}
		if len(printed) > 0 {
			cl.MarkAcks(kgo.AckAccept, printed...)
		}
		if fetches.NumRecords() > len(printed) {
			cl.MarkAcks(kgo.AckRelease)
		}
	}
	end, stop := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer stop()
	if ferr := cl.FlushAcks(end); ferr != nil && err == nil {
		err = failure.Wrap(ferr, "printed %s, but could not tell share group %s", humanize.Count(sink.Records, "record"), o.share)
	}
	return err
}

// checkShareVersion fails if the cluster has share groups but has not turned them on, as after an upgrade. The client library
// would not pass on the broker's advice.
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
