package console

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/security/auth"
)

// usableTopic is a topic with what the user may do with its records.
type usableTopic struct {
	Name  string `json:"name"`
	Read  bool   `json:"read"`
	Write bool   `json:"write"`
}

// listUsableTopics puts the topics that the user may only describe last.
func listUsableTopics(q *request) (any, error) {
	all, err := q.client.Admin.ListTopics(q.ctx)
	if err != nil {
		return nil, failure.Wrap(err, "could not list the topics")
	}
	names := client.Map(slices.DeleteFunc(all.Sorted(), isHidden), func(t kadm.TopicDetail) string { return t.Topic })

	rightTo := func(op auth.Operation, topic string) auth.Right {
		return auth.Right{Operation: op, Resource: auth.Topic, Name: topic}
	}
	var asked []auth.Right
	for _, name := range names {
		asked = append(asked, rightTo(auth.Read, name), rightTo(auth.Write, name))
	}

	lacking, err := acls.Lacking(q.ctx, q.client, asked)
	if err != nil {
		return nil, failure.Wrap(err, "could not find out which topics you may use")
	}
	lacks := map[auth.Right]bool{}
	for _, right := range lacking {
		lacks[right] = true
	}

	var usable, others []usableTopic
	for _, name := range names {
		t := usableTopic{Name: name, Read: !lacks[rightTo(auth.Read, name)], Write: !lacks[rightTo(auth.Write, name)]}
		if t.Read || t.Write {
			usable = append(usable, t)
		} else {
			others = append(others, t)
		}
	}

	page, err := paginate(q, append(usable, others...))
	return list{page, len(names)}, err
}
