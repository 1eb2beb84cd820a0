package console

import (
	"cmp"
	"math"
	"slices"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/explain"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/data/registryclient"
)

// tools returns what the site offers to assistants. A service that is off has no tools.
func (s *site) tools() []tool {
	all := slices.Concat(diagnosisTools(), topicTools())
	if s.o.Registry[registryclient.KeyURL] != "" {
		all = append(all, schemaTools()...)
	}
	if s.o.ConnectURL != "" {
		all = append(all, connectorTools()...)
	}
	if s.o.SQLURL != "" {
		all = append(all, queryTool())
	}
	return all
}

func nameArgument(description string) argument {
	return argument{name: "name", description: description, required: true}
}

// paged adds the arguments that paginate reads.
func paged(things string, arguments ...argument) []argument {
	return append(arguments,
		argument{name: "offset", description: "How many " + things + " to skip.", max: math.MaxInt32},
		argument{name: "limit", description: "How many " + things + " to return.", min: 1, max: 500, fallback: "50"},
	)
}

// listed returns the arguments of a list that has a filter and pages.
func listed(things string, arguments ...argument) []argument {
	return paged(things, append(arguments, argument{name: "filter", description: "A part of the name, in any case."})...)
}

func diagnosisTools() []tool {
	return []tool{{
		name:        "cluster_health",
		description: "Runs all health checks of the cluster, its services and its groups. Each says what is wrong, and what to try.",
		resource:    "cluster",
		handle:      checkEverything,
	}, {
		name: "explain",
		description: "Says why a consumer group, a queue, a topic, a partition, a transaction or a SQL query " +
			"does not move, and what to do.",
		resource: "explanation",
		arguments: []argument{
			nameArgument("Its name, or a partition such as orders:3."),
			{
				name:        "kind",
				description: "What the name means, if it has several meanings. A topic is partition, and a queue is group.",
				choices:     client.Map(explain.Kinds, func(kind string) any { return kind }),
			},
		},
		handle: func(q *request) (any, error) {
			return explain.NameWithServer(q.ctx, q.client, q.console.o.SQLURL, q.query.Get("kind"), q.query.Get("name"))
		},
	}, {
		name:        "list_groups",
		description: "Lists consumer groups and queues with their state, members, and lag in records and in seconds.",
		resource:    "group",
		arguments: listed("groups",
			argument{name: "sort", description: "A minus reverses the order.", choices: []any{"name", "-lag"}, fallback: "-lag"}),
		handle: listGroups,
	}, {
		name:        "describe_group",
		description: "Shows a group's members, and its offset and lag in each partition, with the greatest lag first.",
		resource:    "group",
		arguments:   paged("partitions and members", nameArgument("The group.")),
		handle:      pageOfGroup,
	}}
}

func topicTools() []tool {
	return []tool{{
		name:        "list_topics",
		description: "Lists topics with their partitions, sizes, rates and problems. Internal ones need a filter that begins with _.",
		resource:    "topic",
		arguments: listed("topics",
			argument{name: "sort", description: "A minus reverses the order.", choices: []any{"name", "-bytes", "-records", "-rate"}}),
		handle: listTopics,
	}, {
		name: "describe_topic",
		description: "Shows a topic's health, the settings that differ from the defaults, " +
			"and its partitions with replicas and offsets.",
		resource:  "topic",
		arguments: paged("partitions", nameArgument("The topic.")),
		handle:    pageOfTopic,
	}, {
		name:        "list_topic_groups",
		description: "Lists the groups that read a topic, with their lag in it.",
		resource:    "topic",
		arguments:   []argument{nameArgument("The topic.")},
		handle:      listReaders,
	}, keyTool()}
}

func schemaTools() []tool {
	return []tool{{
		name:        "list_schemas",
		description: "Lists the subjects of the schema registry. A topic's are usually TOPIC-value and TOPIC-key.",
		resource:    "subject",
		arguments:   listed("subjects"),
		handle:      listSubjects,
	}, {
		name:        "get_schema",
		description: "Returns a version of a subject's schema.",
		resource:    "subject",
		arguments: []argument{
			nameArgument("The subject."),
			{name: "version", description: "The default is the latest.", min: 1, max: math.MaxInt32},
		},
		handle: func(q *request) (any, error) {
			q.query.Set("version", cmp.Or(q.query.Get("version"), "latest"))
			return showSchema(q)
		},
	}}
}

func connectorTools() []tool {
	return []tool{{
		name:        "list_connectors",
		description: "Lists the connectors with their tasks and latest error. overall_state includes the tasks, and state does not.",
		resource:    "connector",
		arguments:   listed("connectors"),
		handle:      listConnectors,
	}, {
		name:        "describe_connector",
		description: "Shows a connector's configuration without its secrets, its topics, and the state and error of each task.",
		resource:    "connector",
		arguments:   []argument{nameArgument("The connector.")},
		handle:      describeConnector,
	}, {
		name:        "list_tables",
		description: "Lists the Iceberg tables that are kept from topics, with their states, rows and lag.",
		resource:    "connector",
		arguments:   listed("tables"),
		handle:      listTables,
	}, {
		name: "describe_table",
		description: "Shows an Iceberg table's state, columns, files and lag, " +
			"and the lines that read it with DuckDB, PyIceberg and Spark.",
		resource: "connector",
		arguments: []argument{
			nameArgument("The table, as NAMESPACE.TABLE."),
			{name: "connector", description: "Its connector, if several write tables with this name."},
		},
		handle: describeTable,
	}}
}

// checkEverything waits for the verdict on the groups, because an assistant does not ask again as the page does.
func checkEverything(q *request) (any, error) {
	cluster, err := checkHealth(q)
	if err != nil {
		return nil, err
	}

	return map[string]any{"cluster": cluster, "groups_with_problems": explain.CheckGroups(q.ctx, q.client)}, q.ctx.Err()
}

func pageOfGroup(q *request) (any, error) {
	found, err := findGroup(q, q.query.Get("name"), groups.WithTimes)
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(found.Offsets, func(x, y groups.Offset) int { return cmp.Compare(y.Lag, x.Lag) })

	result := struct {
		groups.Description
		TotalMembers int `json:"total_members"`
		TotalOffsets int `json:"total_offsets"`
	}{found, len(found.Members), len(found.Offsets)}

	result.Members, _ = paginate(q, found.Members) // it fails only as the next call does
	result.Offsets, err = paginate(q, found.Offsets)
	return result, err
}

func pageOfTopic(q *request) (any, error) {
	t, err := topics.FindOne(q.ctx, q.client, q.query.Get("name"))
	if err != nil {
		return nil, err
	}
	found := q.descriptionOf(t)

	result := struct {
		topics.Description
		TotalPartitions int `json:"total_partitions"`
	}{found, len(found.Partitions)}

	result.Partitions, err = paginate(q, found.Partitions)
	return result, err
}
