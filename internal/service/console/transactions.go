package console

import (
	"slices"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/explain"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/client/txns"
)

func transactionRoutes() []route {
	return []route{
		{"GET /transactions", reads, listTransactions},
		{"GET /transactions/hanging", reads, listHanging},
		{"GET /transaction", reads, describeTransaction},
		{"GET /transaction/explain", reads, explainTransaction},
		{"POST /transaction/abort", changes, abortTransaction},
	}
}

// listTransactions lists the ids with an open transaction first.
func listTransactions(q *request) (any, error) {
	all, some, err := txns.List(q.ctx, q.client, txns.Filter{})
	if err != nil {
		return nil, failure.Wrap(err, "could not list the transactions")
	}

	var open, others []txns.Listed
	for _, l := range all {
		switch {
		case !q.matches(l.TransactionalID):
		case txns.IsOpen(l.State):
			open = append(open, l)
		default:
			others = append(others, l)
		}
	}

	all = slices.Concat(open, others)
	page, err := paginate(q, all)
	return incomplete(list{txns.Summarize(q.ctx, q.client, page), len(all)}, "transactions", some), err
}

// listHanging returns the open transactions that should have ended.
func listHanging(q *request) (any, error) {
	partitions, _, err := topics.Partitions(q.ctx, q.client, nil)
	if err != nil {
		return nil, err
	}

	online, offline := topics.SplitOnline(partitions)
	open, refused := txns.Examine(q.ctx, q.client, topics.SetOf(online))
	open = slices.DeleteFunc(open, func(o txns.Open) bool { return o.Finding == txns.Fine || o.Finding == txns.Unknown })
	page, err := paginate(q, open)

	result := partialList{list: list{client.Map(page, causeOfHanging), len(open)}}
	if unchecked := len(offline) + len(refused); unchecked > 0 {
		result.Notes = []string{humanize.Count(unchecked, "partition") + " could not be checked for hanging transactions"}
	}
	return result, err
}

func causeOfHanging(o txns.Open) explain.Cause {
	cause := explain.Cause{Kind: "partition", Name: o.Name(), State: explain.Stuck, Why: o.Why(), Try: o.Remedy()}
	if o.Finding == txns.Late {
		cause.Try = "klamm explain txn " + humanize.Quote(o.TransactionalID)
	}

	return cause
}

func findTransaction(q *request, id string) (txns.Description, error) {
	found, fails := txns.Inspect(q.ctx, q.client, []string{id})
	if len(found) == 0 {
		return txns.Description{}, firstFailure(fails)
	}

	return found[0], nil
}

// transactionVersion tells the transactions of an id apart. It stays the same while one of them writes more.
func transactionVersion(d txns.Description) string {
	return versionOf(d.ProducerID, d.ProducerEpoch, d.Started, d.State)
}

func describeTransaction(q *request) (any, error) {
	found, err := findTransaction(q, q.query.Get("name"))

	return struct {
		txns.Description
		Version string `json:"version"`
	}{found, transactionVersion(found)}, err
}

func explainTransaction(q *request) (any, error) {
	return explain.Name(q.ctx, q.client, "txn", q.query.Get("name"))
}

func abortTransaction(q *request) (any, error) {
	var body struct{ Name, Seen string }
	if err := q.decode(&body); err != nil {
		return nil, err
	}

	found, err := findTransaction(q, body.Name)
	if err != nil {
		return nil, err
	}
	if err := checkSeen("transaction "+body.Name, body.Seen, transactionVersion(found)); err != nil {
		return nil, err
	}
	if err := txns.Abort(q.ctx, q.client, found); err != nil {
		return nil, err
	}

	// Shutting the producer out makes the coordinator forget the outcome. The page shows it for as long as this version lasts.
	after, _ := findTransaction(q, body.Name)
	return map[string]string{"version": transactionVersion(after)}, nil
}
