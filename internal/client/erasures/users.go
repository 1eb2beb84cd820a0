package erasures

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/client/topics"
)

const changelogSuffix = "-changelog"

// users is what the services' reports and SQL's catalogs say about a topic, as far as the user may read them.
type users struct {
	// service and job keep their state in it, and view its result. Each is a title, or empty.
	service, job, view string
	// isTable says that SQL reads it as a table.
	isTable bool
}

func findUsers(ctx context.Context, cl *client.Client, topic string) (u users, err error) {
	listed, err := cl.Admin.ListTopics(ctx)
	if err != nil {
		return u, err
	}

	isOther := func(name string) bool { return name != reports.Topic && !reports.IsCommandTopic(name) }
	for _, name := range readable(ctx, cl, slices.DeleteFunc(listed.Names(), isOther)) {
		if name == reports.Topic {
			u.addReports(ctx, cl, topic)
		} else if err := u.addCatalog(ctx, cl, name, topic); err != nil {
			return u, err
		}
	}
	return u, nil
}

func (u *users) addReports(ctx context.Context, cl *client.Client, topic string) {
	all, _ := reports.Latest(ctx, cl) // without them, the default names still count
	for _, r := range all {
		if r.StateTopic == topic || slices.Contains(r.OtherTopics, topic) {
			u.service = "the service " + r.Service
		}
	}
	for _, job := range reports.JobsOf(all) {
		u.addJob(job, topic)
	}
}

func (u *users) addCatalog(ctx context.Context, cl *client.Client, catalog, topic string) error {
	queries, err := reports.StoredQueries(ctx, cl, catalog)
	if err != nil {
		return err
	}
	for _, q := range queries {
		u.addJob(q.Job, topic)
	}

	tables, err := reports.StoredTables(ctx, cl, catalog)
	u.isTable = u.isTable || slices.Contains(tables, topic)
	return err
}

func (u *users) addJob(job reports.Job, topic string) {
	switch {
	case job.Kind == reports.View && slices.Contains(job.Writes, topic):
		u.view = job.Title()
	case (job.Kind == reports.View || job.Kind == reports.Query) && job.OwnsTopic(topic):
		u.job = job.Title()
	}
}

// check refuses the state of a service or a job, whatever its name is.
func (u *users) check(topic string, isCompacted bool) error {
	job := u.job
	if job == "" && u.view == "" && isCompacted && strings.HasSuffix(topic, changelogSuffix) {
		job = "a job" // stream applications report nothing, but all their changelogs are compacted
	}

	switch {
	case u.service != "":
		return refuse(topic, "it is the state of "+u.service, tryService)
	case job != "":
		return refuse(topic, fmt.Sprintf("it is the state of %s, which would no longer agree with its copies on disk", job),
			"erase the records in the job's input; the state follows the deletes")
	}
	return nil
}

const tryService = "erase the records in the input, or delete the connector, query or schema that they belong to"

// checkName refuses the topics of coordinators, and those with the default names of services. It needs no request.
func checkName(topic kadm.TopicDetail) error {
	switch {
	case topic.IsInternal:
		return refuse(topic.Topic, "it is the state of a coordinator", "klamm group delete, to remove a group's offsets")
	case topics.OfService(topic.Topic) && !strings.HasSuffix(topic.Topic, changelogSuffix):
		return refuse(topic.Topic, "it is the state of a service", tryService)
	}
	return nil
}

func refuse(topic, why, try string) error {
	what := fmt.Sprintf("records of topic %s cannot be erased", topic)
	return &failure.Error{Code: failure.CodeUsage, What: what, Why: why, Try: try}
}
