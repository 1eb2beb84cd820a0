//go:build unix

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/interop/broker/platform/business"
)

const (
	// shortDelay is the longest delay of the jobs that arrive, and a job with distantDelay waits for longer than any run.
	shortDelay   = time.Second
	distantDelay = 7 * 24 * time.Hour
	// orderInterval is the pause between two orders on one way.
	orderInterval = 50 * time.Millisecond
	// requestTimeout limits a request to a service.
	requestTimeout = 10 * time.Second
)

var customerNames = []string{"ada", "bob", "cy", "dee", "eve"}

// customers place orders over HTTP and in the database. They send none twice, so an order whose answer is lost stays uncertain.
type customers struct {
	model    *model
	site     *site
	database *database

	mu  sync.Mutex // guards rng
	rng *rand.Rand

	stopOrders func() // nil while they rest
}

// start places orders in the background, until stop.
func (c *customers) start(ctx context.Context) {
	resting, stop := context.WithCancel(ctx)
	var ordering sync.WaitGroup
	for _, place := range []func(context.Context, business.Order) error{c.post, c.insert} {
		ordering.Go(func() {
			for backoff.Sleep(resting, orderInterval) {
				_ = place(ctx, c.choose()) // the model knows that it was not confirmed
			}
		})
	}

	c.stopOrders = func() {
		stop()
		ordering.Wait()
	}
}

// stop returns when no order is on its way.
func (c *customers) stop() {
	if c.stopOrders != nil {
		c.stopOrders()
		c.stopOrders = nil
	}
}

// orderOnceEach returns when the web shop has confirmed a new order of each customer.
func (r *run) orderOnceEach(ctx context.Context, delay time.Duration) error {
	for _, name := range customerNames {
		order := business.Order{Customer: name, Cents: 100, DelayMillis: delay.Milliseconds()}
		if err := r.until(ctx, func() error { return r.customers.post(ctx, order) }); err != nil {
			return fmt.Errorf("the web shop takes no order: %w", err)
		}
	}

	return nil
}

func (c *customers) choose() business.Order {
	c.mu.Lock()
	defer c.mu.Unlock()

	o := business.Order{
		Customer:    customerNames[c.rng.IntN(len(customerNames))],
		Cents:       1 + c.rng.Int64N(100_000),
		DelayMillis: c.rng.Int64N(shortDelay.Milliseconds()),
	}
	if c.rng.IntN(10) == 0 {
		o.DelayMillis = distantDelay.Milliseconds()
	}

	return o
}

// post sends an order to one of the REST proxies.
func (c *customers) post(ctx context.Context, o business.Order) error {
	o = c.model.begin(o, business.WebOrders)
	body, _ := json.Marshal(o) // only strings and numbers

	proxies := c.site.urls(rest)
	url := fmt.Sprintf("%s/topics/%s?format=avro&key=%s", proxies[int(o.ID)%len(proxies)], business.WebOrders, o.Customer)
	if _, err := request(ctx, c.site.shopAccess(), http.MethodPost, url, body); err != nil {
		return err
	}

	c.model.confirm(o.ID)
	return nil
}

func (c *customers) insert(ctx context.Context, o business.Order) error {
	o = c.model.begin(o, business.DatabaseOrders)
	const statement = "INSERT INTO orders (id, customer, delay_ms, cents) VALUES ($1, $2, $3, $4)"
	if err := c.database.exec(ctx, statement, o.ID, o.Customer, o.DelayMillis, o.Cents); err != nil {
		return err
	}

	c.model.confirm(o.ID)
	return nil
}

// request returns the body of a service's answer, or an error unless its status is 200.
func request(ctx context.Context, a business.Access, method, url string, body []byte) ([]byte, error) {
	trust, err := a.TLS()
	if err != nil {
		return nil, err
	}

	// On a connection that it has used before, the library might send the request twice.
	web := &http.Client{Transport: &http.Transport{TLSClientConfig: trust, DisableKeepAlives: true}, Timeout: requestTimeout}
	return send(ctx, web, method, url, body, &a)
}

// send returns the body of a successful response. It logs in as a user, unless that is nil.
func send(ctx context.Context, web *http.Client, method, url string, body []byte, as *business.Access) ([]byte, error) {
	q, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	q.Header.Set("Content-Type", "application/json")
	if as != nil {
		q.SetBasicAuth(as.User, as.Password)
	}

	response, err := web.Do(q)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()

	answer, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s %s: %s: %s", method, url, response.Status, bytes.TrimSpace(answer))
	}

	return answer, err
}
