package engine

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// poolChooser decides which pool runs a materialized view.
type poolChooser struct {
	*attempt
}

// choosePool sets the pool of a materialized view that is about to be built.
func (x *poolChooser) choosePool(q *catalog.Query) (err error) {
	defer func() {
		if note := differentCutsNote(x.catalog, q.Plan, q); err == nil && note != "" {
			x.warn(note)
		}
	}()

	team, name := x.teamPrefixOf(q), q.Plan.View.Pool
	mates := slices.DeleteFunc(x.catalog.PooledViews(), func(other *catalog.Query) bool { return x.teamPrefixOf(other) != team })

	switch {
	case q.Pool != nil: // the view is built again
	case name != "":
		q.Pool, err = x.namedPool(q, name, mates)
	default:
		q.Pool, err = x.relatedPool(q, mates)
		isInMemory := x.viewWatcher().Connect == nil
		if err == nil && q.Pool == nil && !isInMemory {
			q.Pool = x.newPool(q, freePoolName(q, mates))
		}
	}

	return err
}

// namedPool returns the pool with a name. A view can delay the others in its pool, so the user must be able to change one of
// them.
func (x *poolChooser) namedPool(q *catalog.Query, name string, mates []*catalog.Query) (*catalog.Pool, error) {
	members := slices.DeleteFunc(mates, func(other *catalog.Query) bool { return !strings.EqualFold(other.Pool.Name, name) })
	if len(members) == 0 {
		return x.newPool(q, name), nil
	}

	// The user has not named these topics, so a refusal is no attempt.
	listing := x.newExecution(x.Cluster.ForListing(x.ctx), x.catalog).guard

	for _, member := range members {
		switch _, err := listing.authorize(member.Plan.Sink.Topic, kmsg.ACLOperationWrite); {
		case err == nil:
			return member.Pool, nil
		case !errors.Is(err, ErrForbidden) && !errors.Is(err, ErrNoTopic):
			return nil, err
		}
	}

	return nil, fmt.Errorf("you may not add a view to pool %s: %w; ask for the right to write the topic of one of its views, "+
		"or choose another name", name, ErrForbidden)
}

// relatedPool returns the pool of a view that a new one reads, or else shares an input or a connector with, or nil.
func (x *poolChooser) relatedPool(q *catalog.Query, mates []*catalog.Query) (*catalog.Pool, error) {
	inputs := q.Plan.Topics()
	isInput := func(topic string) bool { return slices.Contains(inputs, topic) }

	for _, other := range mates {
		if isInput(other.Plan.Sink.Topic) {
			return other.Pool, nil
		}
	}

	for _, other := range mates {
		if slices.ContainsFunc(other.Plan.Topics(), isInput) {
			return other.Pool, nil
		}
	}
	if len(mates) == 0 || len(x.capturedTopics(q)) == 0 {
		return nil, nil
	}

	statuses, err := x.viewWatcher().statuses(x.ctx, x.capturedTopics(append(mates, q)...))
	if err != nil {
		return nil, fmt.Errorf("find the connectors of the view's tables: %w", err)
	}

	hasOwnConnector := func(topic string) bool {
		name := statuses[topic].Connector
		return name != "" && slices.ContainsFunc(inputs, func(own string) bool { return statuses[own].Connector == name })
	}
	for _, other := range mates {
		if slices.ContainsFunc(other.Plan.Topics(), hasOwnConnector) {
			return other.Pool, nil
		}
	}

	return nil, nil
}

func (x *poolChooser) newPool(first *catalog.Query, name string) *catalog.Pool {
	application := x.applicationOf(&catalog.Query{ID: "POOL_" + name, Revision: first.Revision})
	return &catalog.Pool{Name: name, Application: x.teamPrefixOf(first) + application}
}

// freePoolName returns a name after the first view of a pool, which the option POOL accepts.
func freePoolName(first *catalog.Query, mates []*catalog.Query) string {
	const longest = 40

	name := strings.ToLower(safeName(localName(first.Plan.Sink.Name)))
	name = name[:min(len(name), longest)]

	for slices.ContainsFunc(mates, func(other *catalog.Query) bool { return strings.EqualFold(other.Pool.Name, name) }) {
		name += fmt.Sprint("_", first.Revision)
	}
	return name
}

// differentCutsNote returns a notice if a plan reads views of two pools that have a common input, or "". own is the plan's query
// if it belongs to a view, and otherwise nil.
func differentCutsNote(c *catalog.Catalog, p *plan.Plan, own *catalog.Query) string {
	inputs := p.Topics()
	isIndirect := func(q *catalog.Query) bool { return !slices.Contains(inputs, q.Plan.Sink.Topic) }
	views := slices.DeleteFunc(c.ViewsBelow(p), isIndirect)

	origins := make([]map[string]bool, len(views))
	for i, view := range views {
		origins[i] = c.Origins(view)
		origins[i][view.Plan.Sink.Topic] = true
	}

	// The notice names no input, because the user may not be allowed to know it.
	const remedy = "to read them at one cut, create them WITH (POOL='name') in the same pool"
	for i, view := range views {
		for j, other := range views[:i] {
			// Only within its pool does a view get the changes of two others at once.
			isTogether := view.Group() == other.Group() && (own == nil || own.Group() == view.Group())
			if !isTogether && overlap(origins[i], origins[j]) {
				return fmt.Sprintf("materialized views %s and %s have a common input, but are read from different pools, "+
					"so they may show it at different moments; %s",
					syntax.Spell(other.Plan.Sink.Name), syntax.Spell(view.Plan.Sink.Name), remedy)
			}
		}

		readsToo := func(topic string) bool { return topic != view.Plan.Sink.Topic && origins[i][topic] }
		if own != nil && own.Group() != view.Group() && slices.ContainsFunc(inputs, readsToo) {
			return fmt.Sprintf("the view has a common input with %s, which is in another pool and may show it at "+
				"another moment; %s", view.Plan.Sink.Noun(), remedy)
		}
	}

	return ""
}

func overlap(a, b map[string]bool) bool {
	for topic := range a {
		if b[topic] {
			return true
		}
	}

	return false
}
