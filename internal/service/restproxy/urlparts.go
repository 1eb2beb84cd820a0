package restproxy

import (
	"context"
	"net/url"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

// addURLParts gives records that the body describes in full the headers and the partition in the request's URL. It
// refuses a key there, because the body's format decides how keys are encoded.
func (q *request) addURLParts(ctx context.Context, batch ...*kgo.Record) error {
	if q.URL.RawQuery == "" {
		return nil
	}

	query, err := url.ParseQuery(q.URL.RawQuery)
	if err != nil {
		return invalid("the query is invalid: %v", err)
	}
	if query.Has("key") {
		return invalid("?key is for a body that is only a value; put the key in each record")
	}

	for _, partition := range query["partition"] {
		if err := sendAllTo(batch, partition); err != nil {
			return err
		}
	}

	headers, err := parseHeaders(query["header"])
	if err != nil || len(headers) == 0 {
		return err
	}

	const bytesPerHeader = 64
	each := len(q.URL.RawQuery) + bytesPerHeader*len(headers)
	if err := charge(ctx, "the headers", int64(len(batch))*int64(each)); err != nil {
		return err
	}

	for i, r := range batch {
		for _, h := range headers {
			if slices.ContainsFunc(r.Headers, func(own kgo.RecordHeader) bool { return own.Key == h.Key }) {
				return invalid("records[%d] and the URL both have the header %.40q; leave one out", i, h.Key)
			}
		}
		r.Headers = append(r.Headers, headers...)
	}

	return nil
}
