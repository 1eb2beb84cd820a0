package demo

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// shop is a made-up shop whose customers click, order and pay. Its events depend only on the seed, and their times on
// the time of its opening.
type shop struct {
	rand   *rand.Rand
	clock  time.Time // of the next event
	orders int       // how many there were
	open   []order   // not paid yet
}

// order is a record of the topic orders.
type order struct {
	ID       string  `json:"order_id"`
	Customer string  `json:"customer_id"`
	Items    []item  `json:"items"`
	Total    float64 `json:"total"`
	Currency string  `json:"currency"`
	At       string  `json:"at"`
}

// item is a line of an order.
type item struct {
	SKU   string  `json:"sku"`
	Count int     `json:"count"`
	Price float64 `json:"price"`
}

// payment is a record of the topic payments.
type payment struct {
	Order  string  `json:"order_id"`
	Amount float64 `json:"amount"`
	Method string  `json:"method"`
	Status string  `json:"status"`
	At     string  `json:"at"`
}

// click is a record of the topic clicks.
type click struct {
	Session  string `json:"session_id"`
	Customer string `json:"customer_id,omitempty"`
	Page     string `json:"page"`
	Referrer string `json:"referrer"`
	At       string `json:"at"`
}

// customer is a record of the topic customers, which has the latest state of each by key.
type customer struct {
	ID      string `json:"customer_id"`
	Name    string `json:"name"`
	Country string `json:"country"`
	Since   string `json:"since"`
}

// stock is a record of the topic inventory, which has the latest state of each SKU by key.
type stock struct {
	SKU  string `json:"sku"`
	Name string `json:"name"`
	Left int    `json:"left"`
}

// review is a row of the table reviews.
type review struct {
	sku, customer string
	stars         int
	comment       string // empty if there is none
}

// The topics of the shop.
const (
	topicOrders    = "orders"
	topicPayments  = "payments"
	topicClicks    = "clicks"
	topicCustomers = "customers"
	topicInventory = "inventory"
	topicReviews   = "reviews"
)

// The size of the shop.
const (
	customers = 40
	products  = 24
)

// newShop returns a shop whose first event happens at opened.
func newShop(seed uint64, opened time.Time) *shop {
	return &shop{rand: rand.New(rand.NewPCG(seed, 0x5b0b)), clock: opened}
}

// pick returns one of words at random.
func (s *shop) pick(words ...string) string { return words[s.rand.IntN(len(words))] }

// furnish returns the records of the first customers and products.
func (s *shop) furnish() (records []*kgo.Record) {
	for i := range customers {
		c := customer{
			ID: customerID(i), Name: s.pick("Ada", "Ben", "Cleo", "Dan", "Eva", "Finn", "Gita", "Hugo", "Ines", "Jan", "Kim", "Lena") + " " + s.pick("Adler", "Berg", "Costa", "Dahl", "Egger", "Fuchs", "Gruber", "Hahn"),
			Country: s.pick("AT", "CZ", "DE", "FR", "IT", "SE"), Since: s.at(),
		}
		records = append(records, s.record(topicCustomers, c.ID, c))
	}
	for i := range products {
		g := stock{sku(i), s.pick("red", "green", "blue", "grey") + " " + s.pick("lamp", "chair", "kettle", "blanket", "clock", "mug"), 50 + s.rand.IntN(200)}
		records = append(records, s.record(topicInventory, g.SKU, g))
	}
	return records
}

// next returns the next event: mostly clicks, sometimes an order, a payment or a delivery.
func (s *shop) next() *kgo.Record {
	s.clock = s.clock.Add(time.Duration(5+s.rand.IntN(90)) * time.Millisecond)
	switch n := s.rand.IntN(100); {
	case n < 60:
		return s.click()
	case n < 80:
		return s.order()
	case n < 96 && len(s.open) > 0:
		return s.pay()
	default:
		i := s.rand.IntN(products)
		return s.record(topicInventory, sku(i), stock{sku(i), "", s.rand.IntN(250)})
	}
}

func (s *shop) click() *kgo.Record {
	c := click{Session: fmt.Sprintf("s-%04d", s.rand.IntN(400)), Page: "/" + s.pick("", "cart", "search", "product/"+sku(s.rand.IntN(products)), "checkout"), Referrer: s.pick("", "search", "newsletter", "friend"), At: s.at()}
	if s.rand.IntN(3) > 0 {
		c.Customer = customerID(s.rand.IntN(customers))
	}
	return s.record(topicClicks, c.Session, c)
}

func (s *shop) order() *kgo.Record {
	s.orders++
	o := order{ID: fmt.Sprintf("o-%06d", s.orders), Customer: customerID(s.rand.IntN(customers)), Currency: "EUR", At: s.at()}
	for range 1 + s.rand.IntN(3) {
		it := item{sku(s.rand.IntN(products)), 1 + s.rand.IntN(4), float64(199+100*s.rand.IntN(90)) / 100}
		o.Items = append(o.Items, it)
		o.Total += float64(it.Count) * it.Price
	}
	o.Total = float64(int(o.Total*100+0.5)) / 100
	if len(s.open) < 100 {
		s.open = append(s.open, o)
	}
	r := s.record(topicOrders, o.Customer, o)
	r.Headers = []kgo.RecordHeader{{Key: "source", Value: []byte(s.pick("web", "app", "phone"))}}
	return r
}

// pay returns the payment of an order. Some payments are refused.
func (s *shop) pay() *kgo.Record {
	i := s.rand.IntN(len(s.open))
	o := s.open[i]
	p := payment{Order: o.ID, Amount: o.Total, Method: s.pick("card", "transfer", "invoice"), Status: "ok", At: s.at()}
	if s.rand.IntN(12) == 0 {
		p.Status = "refused"
	} else {
		s.open = append(s.open[:i], s.open[i+1:]...)
	}
	return s.record(topicPayments, o.ID, p)
}

// review returns the next review. Some products are liked more than others.
func (s *shop) review() review {
	product := s.rand.IntN(products)
	r := review{sku: sku(product), customer: customerID(s.rand.IntN(customers)), stars: min(5, 1+product%3+s.rand.IntN(4))}
	if r.stars > 3 {
		r.comment = s.pick("", "Just as described", "Arrived a day early", "Would buy it again")
	} else {
		r.comment = s.pick("", "Smaller than I thought", "The box was damaged", "Arrived late")
	}
	return r
}

func customerID(i int) string { return fmt.Sprintf("c-%03d", i) }

func sku(i int) string { return fmt.Sprintf("sku-%03d", i) }

// at returns the shop's time as a string.
func (s *shop) at() string { return s.clock.UTC().Format("2006-01-02T15:04:05.000Z") }

// record returns a record with the shop's time.
func (s *shop) record(topic, key string, value any) *kgo.Record {
	b, err := json.Marshal(value)
	if err != nil {
		panic(fmt.Sprintf("demo: encode %T: %v", value, err))
	}
	return &kgo.Record{Topic: topic, Key: []byte(key), Value: b, Timestamp: s.clock}
}
