package registry

import (
	"bytes"
	"context"
	"time"

	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/service/registry/catalog"
)

const (
	// maxRequestBytes limits the body of a request. Escapes make the JSON larger than the schema in it.
	maxRequestBytes = 4 << 20
	// maxRecordBytes limits a record in the topic.
	maxRecordBytes = 2 * maxRequestBytes
	// maxBodies is how many requests with a body are handled at a time. Others wait, so that a burst is not refused for memory.
	maxBodies = 64
	// workTimeout is how long a request may keep starting to parse and compare schemas. Changes wait for it meanwhile.
	workTimeout = 10 * time.Second
	// catalogShare divides the memory budget, and gives the size at which the catalog stops growing.
	catalogShare = 4
)

// What a request is charged, in bytes.
const (
	bodyCopies    = 6   // for each byte of a body: its text, its fields, and their record
	bodyItemBytes = 100 // for each item of an array or a map in a body
	listItemBytes = 512 // for each item of a list, with the check of the caller's rights

	textCopies     = 4  // for each byte of a schema in a response
	metadataCopies = 16 // for each byte of its other fields, in which an escape has up to six
)

// work returns the context for parsing and comparing schemas.
func (c *call) work() (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(c.request.Context(), workTimeout, errTooSlow)
}

func (c *call) charge(what string, n int64) error {
	return budget.FromContext(c.request.Context()).Charge(what, n)
}

// tryCharge returns the error that charge would, and charges nothing.
func (c *call) tryCharge(what string, n int64) error {
	if err := c.charge(what, n); err != nil {
		return err
	}

	budget.FromContext(c.request.Context()).Release(n)
	return nil
}

// chargeBody charges for decoding a body, and for storing what it has.
func (c *call) chargeBody(body []byte) error {
	return c.charge("the request", int64(bodyCopies*len(body)+bodyItemBytes*bytes.Count(body, []byte(","))))
}

// chargeList charges for building a list.
func (c *call) chargeList(items int) error { return c.charge("the list", int64(items)*listItemBytes) }

// responseBytes returns the memory for encoding a result. Lists are encoded an item at a time.
func responseBytes(result any) (n int64) {
	switch result := result.(type) {
	case schemaResponse:
		text := int64(len(result.Text))
		return textCopies*text + metadataCopies*(result.Bytes()-text)
	case catalog.Config:
		return metadataCopies * result.Bytes()
	case []schemaResponse:
		for _, item := range result {
			n = max(n, responseBytes(item))
		}
	}

	return n
}

// checkRoom refuses to add to a catalog that is full. Every instance holds all of it in memory, also after a restart.
func (r *Registry) checkRoom(cat *catalog.Catalog) error {
	if r.memory == nil {
		return nil
	}

	limit := r.memory.Limit() / catalogShare
	if cat.Bytes() < limit {
		return nil
	}

	return catalog.Errorf(catalog.RequestTooLarge,
		"The registry is full: its schemas and settings have reached the memory limit of %d MiB. "+
			"Give the server more memory, or permanently delete schemas that no record uses.", limit>>20)
}
